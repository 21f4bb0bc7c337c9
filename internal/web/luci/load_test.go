package luci

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
)

// BenchmarkOpenPagesAtRest is what 50 browsers with the first page open cost the cmand
// behind them, a process of its own with 100 services, while nothing happens; 5 % of a core
// is the limit. Each keeps its stream of events and loads the page again when that says so.
func BenchmarkOpenPagesAtRest(b *testing.B) {
	const pages, window = 50, 30 * time.Second
	socket, pid := startCmand(b, 100)
	ctx, cancel := context.WithCancel(b.Context())
	s := newSite(ctx, newFeed(wire.New(socket)), slog.New(slog.DiscardHandler),
		func(_ context.Context, user, _, _ string) (string, account, error) { return user, dialer(socket), nil })
	l := serveSite(b, s)
	var open sync.WaitGroup
	defer open.Wait()
	defer cancel()
	measure := func() float64 {
		before := processor(b, pid)
		time.Sleep(window)
		return 100 * float64(processor(b, pid)-before) / float64(window)
	}
	for b.Loop() {
		alone := measure()
		for i := range pages {
			one := l.as(b, fmt.Sprint("user", i%10))
			one.Timeout = 0
			open.Go(func() { one.stay(ctx) })
		}
		time.Sleep(2 * time.Second) // until all are open
		b.ReportMetric(alone, "%core-alone")
		b.ReportMetric(measure(), "%core")
	}
}

// stay keeps the first page open, as its script does.
func (b *browser) stay(ctx context.Context) {
	req, err := http.NewRequestWithContext(ctx, "GET", b.url+"/events?seen=0", nil)
	if err != nil {
		b.t.Error(err)
		return
	}
	answer, err := b.Do(req)
	if err != nil || answer.StatusCode != 200 {
		b.t.Error("no events: ", err)
		return
	}
	defer answer.Body.Close()
	for lines := bufio.NewScanner(answer.Body); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "data:") {
			b.get("/")
		}
	}
}

// startCmand starts a cluster of one node, which needs neither corosync nor libvirt.
func startCmand(b *testing.B, services int) (socket string, pid int) {
	b.Helper()
	dir, err := os.MkdirTemp("", "luci") // short enough for a socket
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { os.RemoveAll(dir) })
	host, err := os.Hostname()
	if err != nil {
		b.Fatal(err)
	}
	text := fmt.Sprintf(`<cluster name="c" config_version="1"><clusternodes><clusternode name="%s" nodeid="1"/></clusternodes><rm>`, host)
	for i := range services {
		text += fmt.Sprintf(`<service name="s%d" autostart="0"/>`, i)
	}
	if err := os.WriteFile(dir+"/cluster.conf", []byte(text+"</rm></cluster>"), 0o600); err != nil {
		b.Fatal(err)
	}
	if out, err := exec.Command("go", "build", "-tags", "urfave_cli_no_docs", "-trimpath", "-ldflags", "-s -w", "-o", dir+"/cmand", "fangnetz/cmd/cmand").CombinedOutput(); err != nil {
		b.Fatalf("%v\n%s", err, out)
	}
	cmand := exec.Command(dir+"/cmand", "--config", dir+"/cluster.conf", "--socket", dir+"/s", "--run-dir", dir+"/run", "--state-dir", dir+"/state", "--log-dir", dir, "--watchdog", "")
	if err := cmand.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		cmand.Process.Kill()
		cmand.Wait()
	})
	for {
		st, err := wire.New(dir + "/s").Status(b.Context())
		if err == nil && len(st.Services) == services {
			return dir + "/s", cmand.Process.Pid
		}
		if b.Context().Err() != nil {
			b.Fatal(err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// processor is the time that a process has had.
func processor(b *testing.B, pid int) time.Duration {
	b.Helper()
	tasks, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		b.Fatal(err)
	}
	var sum time.Duration
	for _, task := range tasks {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/schedstat", pid, task.Name()))
		if err != nil {
			b.Fatal(err)
		}
		ns, err := strconv.ParseInt(strings.Fields(string(text))[0], 10, 64)
		if err != nil {
			b.Fatal(err)
		}
		sum += time.Duration(ns)
	}
	return sum
}
