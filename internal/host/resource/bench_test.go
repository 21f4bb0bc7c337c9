package resource

import (
	"context"
	"fmt"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/model/conf"
)

// thousand are as many services with five resources each.
func thousand(b *testing.B) (Reader, conf.Element) {
	b.Helper()
	var text strings.Builder
	text.WriteString("<cluster><rm>")
	for i := range 1000 {
		fmt.Fprintf(&text, `<service name="s%d"><lvm name="l%[1]d" vg_name="v"/><fs name="f%[1]d" mountpoint="/m%[1]d" device="/d%[1]d"/>
			<ip address="10.0.%d.%d"/><script name="x%[1]d" file="/x%[1]d"/><apache name="a%[1]d"/></service>`, i, i/250, i%250)
	}
	text.WriteString("</rm></cluster>")
	editor, err := conf.Edit("c", []byte(text.String()))
	if err != nil {
		b.Fatal(err)
	}
	return Reader{Agents: shippedTypes(b)}, editor.Root()
}

func BenchmarkRead(b *testing.B) {
	reader, root := thousand(b)
	b.ReportAllocs()
	for b.Loop() {
		if tree := reader.Read(root); len(tree.Resources) != 6000 {
			b.Fatalf("%d resources", len(tree.Resources))
		}
	}
}

// One poll of all services while no check is due: what cmand does at rest, every
// ten seconds.
func BenchmarkPoll(b *testing.B) {
	reader, root := thousand(b)
	tree := reader.Read(root)
	j, err := OpenJournal("")
	if err != nil {
		b.Fatal(err)
	}
	r := NewRunner(func(context.Context, Call) error { return nil }, j)
	r.now = func() time.Time { return time.Unix(1e9, 0) }
	for _, g := range tree.Groups {
		if err := r.Start(b.Context(), g); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportAllocs()
	for b.Loop() {
		for _, g := range tree.Groups {
			if r.Check(b.Context(), g).Verdict() != 0 {
				b.Fatal("a check failed")
			}
		}
	}
}

// One run of an agent that does nothing, as a cmand does it whose SIGHUP is ignored.
func BenchmarkAgent(b *testing.B) {
	signal.Ignore(syscall.SIGHUP)
	defer signal.Reset(syscall.SIGHUP)
	g := Program{StateDir: b.TempDir()}
	var before, after syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &before); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		if err := g.Run(b.Context(), Call{Resource: "script:a", Type: "script", Program: "/bin/true", Action: "status"}); err != nil {
			b.Fatal(err)
		}
	}
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &after); err != nil {
		b.Fatal(err)
	}
	own := after.Utime.Nano() + after.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano()
	b.ReportMetric(float64(own)/float64(b.N)/1e3, "own-µs/op") // without the agent's
}
