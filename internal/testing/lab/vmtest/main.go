// Command vmtest follows documents literally on stock Debian hosts: what
// stands behind a prompt is typed, and what the document shows below it must be
// printed. `make test-long` runs it, as root, for docs/install.md and what comes
// after.
//
// What is typed and printed goes to standard output, a failure to standard error
// as `vmtest: ...` with exit status 1. After a failure the hosts' consoles stay.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/model/timing"
	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/testing/lab"
	"fangnetz/internal/testing/lab/transcript"
)

func main() {
	r := &reader{out: os.Stdout, limit: 5 * time.Minute, closePage: func() {}}
	flag.BoolVar(&r.update, "update", false, "write what was printed into the documents where it differs")
	flag.BoolVar(&r.keep, "keep", false, "after a failure, keep the hosts and repeat the command when the document changes")
	flag.StringVar(&r.debian, "debian", "bookworm", "Debian `release` of the hosts")
	flag.IntVar(&r.hosts, "hosts", 2, "`number` of hosts, at most 3")
	flag.BoolVar(&r.containers, "containers", false, "hosts are containers: much faster where virtual machines are emulated, and without AppArmor")
	flag.StringVar(&r.volumes, "volumes", "", "comma-separated `names` of shared disks in /dev/mapper of the containers")
	flag.BoolVar(&r.watchdog, "watchdog", false, "give the VM host1 a watchdog card, or each container a simulated device")
	flag.DurationVar(&r.watchdogTimeout, "watchdog-timeout", timing.DeviceTimeout, "`timeout` of the simulated device")
	dist := flag.String("dist", "dist", "`folder` of the package")
	lab.Main(func(ctx context.Context) error {
		if !r.containers && !lab.KVM() {
			r.limit = 30 * time.Minute
		}
		return r.follow(ctx, *dist, flag.Args())
	})
}

// reader does what documents say, and nothing else.
type reader struct {
	out    io.Writer
	lab    *lab.Lab
	dir    string // where "you" are: the package and a machine's disk
	debian string
	hosts  int
	keep   bool
	update bool          // the documents follow what is printed
	limit  time.Duration // for a boot or a command

	containers      bool
	watchdog        bool
	watchdogTimeout time.Duration
	volumes         string

	page      context.Context // the tab of the latest step `browser#`
	closePage func()
}

func (r *reader) follow(ctx context.Context, dist string, documents []string) (err error) {
	if r.lab, err = lab.NewDebian(ctx, r.debian, r.hosts, r.containers); err != nil {
		return err
	}
	defer func() { err = r.lab.End(err) }()
	defer func() { r.closePage() }()
	r.dir = filepath.Join(r.lab.Logs, "you")
	if err := r.lay(dist); err != nil {
		return err
	}
	for name := range strings.FieldsFuncSeq(r.volumes, func(c rune) bool { return c == ',' }) {
		if _, err := r.lab.AddVolume(ctx, name, 256<<20); err != nil {
			return err
		}
	}
	if r.watchdog && r.containers {
		for _, h := range r.lab.Hosts {
			h.AddWatchdog(r.watchdogTimeout)
		}
	} else if r.watchdog {
		r.lab.Hosts[0].AddWatchdogCard()
	}
	if err := r.powerOn(ctx); err != nil {
		return err
	}
	for _, name := range documents {
		if err := r.document(ctx, name, 0, transcript.Parse); err != nil {
			return fmt.Errorf("%s:%w", name, err)
		}
	}
	return nil
}

// powerOn boots all hosts, and waits until they are up.
func (r *reader) powerOn(ctx context.Context) error {
	began := time.Now()
	if err := r.lab.PowerOn(ctx); err != nil {
		return err
	}
	up, cancel := context.WithTimeout(ctx, r.limit)
	defer cancel()
	for _, h := range r.lab.Hosts {
		if err := h.Await(up); err != nil {
			return err
		}
	}
	fmt.Fprintf(r.out, "-- all hosts are up after %s\n", time.Since(began).Round(time.Second))
	return nil
}

// power operates the switch: `off HOST`, `on`, or `wait` until all hosts have turned themselves off. `wait HOST` waits
// for one. `unplug HOST` also cuts the power of the BMC, until `on`. `reinstall HOST` is `off`, and gives a
// container a new system disk. `ntp` aligns the clocks.
func (r *reader) power(ctx context.Context, command string) error {
	if name, ok := strings.CutPrefix(command, "off "); ok {
		return r.lab.Host(name).PowerOff()
	}
	if name, ok := strings.CutPrefix(command, "unplug "); ok {
		h := r.lab.Host(name)
		return errors.Join(h.AnswerOnly(ctx, h), h.PowerOff())
	}
	if name, ok := strings.CutPrefix(command, "reinstall "); ok {
		return r.lab.Host(name).WipeContainer()
	}
	if name, ok := strings.CutPrefix(command, "wait "); ok {
		return r.lab.Host(name).AwaitHalt(ctx)
	}
	switch command {
	case "on":
		for _, h := range r.lab.Hosts {
			if err := h.AnswerOnly(ctx, nil); err != nil {
				return err
			}
		}
		return r.powerOn(ctx)
	case "ntp":
		return r.alignClocks(ctx)
	case "wait":
		for _, h := range r.lab.Hosts {
			if err := h.AwaitHalt(ctx); err != nil {
				return err
			}
		}
		return nil
	}
	return errors.New("the switch knows off, unplug, reinstall, on, ntp and wait")
}

// lay puts the package and the machine's disk where "you" are.
func (r *reader) lay(dist string) error {
	if err := os.Mkdir(r.dir, 0o755); err != nil {
		return err
	}
	packages, err := filepath.Glob(filepath.Join(dist, "*.deb"))
	if err != nil || len(packages) != 1 {
		return fmt.Errorf("%s: %d packages, want one (make packages)", dist, len(packages))
	}
	for _, file := range []string{packages[0], filepath.Join(dist, "previous"), lab.ImageDir(r.debian) + "/vm1.qcow2"} {
		if file, err = filepath.Abs(file); err != nil {
			return err
		}
		if err := os.Symlink(file, filepath.Join(r.dir, filepath.Base(file))); err != nil {
			return err
		}
	}
	return nil
}

// document runs the commands of a document, starting at the one with index first.
func (r *reader) document(ctx context.Context, name string, first int, parse func(string) ([]transcript.Step, error)) error {
	text, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	steps, err := parse(string(text))
	if err != nil {
		return err
	}
	began, differing := time.Now(), map[int][]string{}
	for i := first; i < len(steps); i++ {
		s := steps[i]
		got, err := r.do(ctx, s)
		if err == nil && !s.Shows(got) {
			err = fmt.Errorf("printed something else than shown:\n%s", strings.Join(s.Want, "\n"))
			if r.update {
				differing[i], err = got, nil
			}
		}
		if err != nil && r.keep {
			fmt.Fprintf(r.out, "-- failed: %v\n-- edit or touch %s to repeat the command\n", err, name)
			if awaitChange(ctx, name) {
				return r.document(ctx, name, i, parse)
			}
		}
		if err != nil {
			return errors.Join(fmt.Errorf("%d: %s: %w", s.Line, s.Command, err), transcript.Rewrite(name, steps, differing))
		}
	}
	fmt.Fprintf(r.out, "-- %s: %d commands in %s\n", name, len(steps), time.Since(began).Round(time.Second))
	return transcript.Rewrite(name, steps, differing)
}

// awaitChange waits until a file is modified. It returns false if ctx ends first.
func awaitChange(ctx context.Context, name string) bool {
	for since := time.Now(); ctx.Err() == nil; time.Sleep(time.Second) {
		if info, err := os.Stat(name); err == nil && info.ModTime().After(since) {
			return true
		}
	}
	return false
}

// do types one command, prints what it prints and returns that. One that only
// looks is typed again until it shows what the document does.
func (r *reader) do(ctx context.Context, s transcript.Step) ([]string, error) {
	if s.Where == "manual" {
		return nil, r.example(ctx, s.Command)
	}
	sign := "#"
	if s.Where == "you" {
		sign = "$"
	}
	fmt.Fprintf(r.out, "%s%s %s\n", s.Where, sign, s.Command)
	ctx, cancel := context.WithTimeout(ctx, r.limit)
	defer cancel()
	looks := strings.HasPrefix(s.Command, "clustat") || strings.HasPrefix(s.Command, "virsh list")
	began := time.Now()
	for {
		out, err := r.typed(ctx, s)
		got := strings.Split(strings.TrimRight(strings.ReplaceAll(out, "\r", ""), "\n"), "\n")
		if looks && (err != nil || !s.Shows(got)) && time.Since(began) < r.limit/3 {
			select {
			case <-ctx.Done():
			case <-time.After(5 * time.Second):
				continue
			}
		}
		fmt.Fprint(r.out, out)
		if took := time.Since(began); took > 20*time.Second {
			fmt.Fprintf(r.out, "-- after %s\n", took.Round(time.Second))
		}
		return got, err
	}
}

// typed runs the step where it belongs, and returns what was printed there; of
// several hosts, on host1 or the first one that failed.
func (r *reader) typed(ctx context.Context, s transcript.Step) (string, error) {
	switch s.Where {
	case "you":
		var names []string
		for _, h := range r.lab.Hosts {
			names = append(names, h.Name)
		}
		cmd := r.lab.Administrator(ctx, r.dir, s.Command)
		cmd.Env = append(cmd.Environ(), "HOSTS="+strings.Join(names, " "))
		out, err := cmd.CombinedOutput()
		var failed *exec.ExitError
		if errors.As(err, &failed) {
			err = fmt.Errorf("exit status %d", failed.ExitCode())
		}
		return string(out), err
	case "browser":
		return r.logIn(ctx, s.Command)
	case "page":
		return r.awaitPage(ctx, s.Command)
	case "power":
		return "", r.power(ctx, s.Command)
	case "both", "all":
		outs, errs := make([]string, len(r.lab.Hosts)), make([]error, len(r.lab.Hosts))
		var wg sync.WaitGroup
		for i, h := range r.lab.Hosts {
			wg.Go(func() { outs[i], errs[i] = on(ctx, h, s.Command) })
		}
		wg.Wait()
		shown := max(0, slices.IndexFunc(errs, func(err error) bool { return err != nil }))
		return outs[shown], errs[shown]
	}
	if strings.HasPrefix(s.Command, "ccs --setup ") || strings.HasPrefix(s.Command, "ccs --joinnode ") {
		return r.setUp(ctx, r.lab.Host(s.Where), s.Command)
	}
	if strings.HasPrefix(s.Command, "mkqdisk -c ") {
		s.Command = lab.OnTerminal(s.Command, "proceed [N/y] ?", "y")
	}
	return on(ctx, r.lab.Host(s.Where), s.Command)
}

// setUp runs ccs --setup or --joinnode on a terminal, and types the BMCs' password at the first prompt and Enter at the others. The
// hosts refuse root's password, so the administrator's agent is forwarded.
func (r *reader) setUp(ctx context.Context, h *lab.Host, command string) (string, error) {
	if err := r.alignClocks(ctx); err != nil {
		return "", err
	}
	command = lab.OnTerminal(command, "Enter repeats", "", "on the BMC", lab.PowerPassword, "continue connecting", "yes")
	if !r.containers && !lab.KVM() {
		command += " && ccs --change totem " + idleToken + " >/dev/null"
	}
	login := fmt.Sprintf(`eval "$(ssh-agent -s)" >/dev/null; trap 'kill $SSH_AGENT_PID' EXIT; ssh-add -q %s/key; ssh -A -S none %s `, lab.ImageDir(r.debian), h.Name)
	return r.typed(ctx, transcript.Step{Where: "you", Command: login + ssh.Quote(command)})
}

// alignClocks stands in for NTP. The slow clocks of emulated hosts differ by the time that their boots took.
// Containers share this machine's clock, which must not be set.
func (r *reader) alignClocks(ctx context.Context) error {
	if r.containers || lab.KVM() {
		return nil
	}
	now, err := on(ctx, r.lab.Hosts[0], "date +%s.%N")
	if err == nil {
		_, err = r.typed(ctx, transcript.Step{Where: "all", Command: "date -s @" + strings.TrimSpace(now)})
	}
	return err
}

// idleToken is a <totem> attribute for emulated hosts, where an idle token would cost a third of the CPU.
const idleToken = `seqno_unchanged_const="1"`

// kvmDomain matches the definition of a KVM guest up to its memory size.
var kvmDomain = regexp.MustCompile(`(?s)<domain type='kvm'>(.*?<memory unit='MiB'>(\d+)</memory>)`)

// emulated turns the KVM guests that a command defines into emulated ones that survive a live migration.
func emulated(command string) string {
	return kvmDomain.ReplaceAllStringFunc(command, func(domain string) string {
		parts := kvmDomain.FindStringSubmatch(domain)
		mib, _ := strconv.Atoi(parts[2])
		return "<domain type='qemu'>" + parts[1] + lab.UnalignedRAM(mib)
	})
}

// on runs a command line in a shell on the host. Where hosts are emulated, so
// are their machines.
func on(ctx context.Context, h *lab.Host, command string) (string, error) {
	if !lab.KVM() {
		command = emulated(command)
		command = strings.ReplaceAll(command, "<totem ", "<totem "+idleToken+" ")
	}
	out, err := h.Run(ctx, "bash", "-c", "exec 2>&1\n"+command)
	if err == nil && out.Exit != 0 {
		err = fmt.Errorf("%s: exit status %d", h.Name, out.Exit)
	}
	return out.Stdout + out.Stderr, err
}
