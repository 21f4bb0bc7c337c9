package fence_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"fangnetz/internal/host/fence"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/prereq"
)

// attrs makes attributes of k=v words.
func attrs(words ...string) []conf.Attr {
	var list []conf.Attr
	for _, w := range words {
		k, v, _ := strings.Cut(w, "=")
		list = append(list, conf.Attr{Key: k, Value: v})
	}
	return list
}

func device(name string, words ...string) conf.Device {
	return conf.Device{Name: name, Attrs: attrs(words...)}
}

func method(name string, devices ...conf.Device) conf.FenceMethod {
	return conf.FenceMethod{Name: name, Devices: devices}
}

// config has node1 with the given methods, the fake agent as device "fake",
// and some devices that cannot work.
func config(methods ...conf.FenceMethod) *conf.Config {
	return &conf.Config{
		Nodes: []conf.Node{{Name: "node1.example.com", ID: 1, Fence: methods}},
		FenceDevices: []conf.FenceDevice{
			{Name: "fake", Agent: "fence_fake", Attrs: attrs("agent=fence_fake", "login=admin", "passwd=s3cret'\"x")},
			{Name: "human", Agent: "/sbin/fence_manual", Attrs: attrs("agent=/sbin/fence_manual")},
			{Name: "absent", Agent: "fence_absent", Attrs: attrs("agent=fence_absent")},
			{Name: "agentless"},
			{Name: "itself", Agent: "fence_watchdog", Attrs: attrs("agent=fence_watchdog")},
		},
	}
}

// fencer finds the fake agents first, then the shell's tools.
func fencer(t *testing.T) *fence.Fencer {
	bin, err := filepath.Abs("../../../testdata/bin")
	if err != nil {
		t.Fatal(err)
	}
	return &fence.Fencer{Path: bin + ":/usr/bin:/bin"}
}

func TestMethodsAreFallbacks(t *testing.T) {
	good, bad := device("fake"), device("fake", "status=1")
	for name, c := range map[string]struct {
		methods []conf.FenceMethod
		runs    string // method of each attempt, - when it failed
		err     string // part of the error, empty: success
	}{
		"first method suffices":                {[]conf.FenceMethod{method("a", good), method("b", good)}, "a", ""},
		"second method after the first":        {[]conf.FenceMethod{method("a", bad), method("b", good)}, "-a b", ""},
		"all devices of a method":              {[]conf.FenceMethod{method("a", good, good, good)}, "a a a", ""},
		"failing device abandons its method":   {[]conf.FenceMethod{method("a", good, bad, good), method("b", good)}, "a -a b", ""},
		"last method's failure is the error":   {[]conf.FenceMethod{method("a", bad), method("b", device("fake", "status=7"))}, "-a -b", `method "b", device "fake", agent fence_fake: exit status 7`},
		"no method":                            {nil, "", "cannot fence node1.example.com: no fence method is defined"},
		"method without device fails":          {[]conf.FenceMethod{method("a")}, "", `method "a" has no device`},
		"method without device has a fallback": {[]conf.FenceMethod{method("a"), method("b", good)}, "b", ""},
		"unknown device fails":                 {[]conf.FenceMethod{method("a", device("x"))}, "-a", `method "a", device "x": fencedevice "x" is not defined`},
		"device without agent fails":           {[]conf.FenceMethod{method("a", device("agentless"))}, "-a", `fencedevice "agentless" has no agent`},
		"agent that is not installed fails":    {[]conf.FenceMethod{method("a", device("absent"))}, "-a", "agent fence_absent: not found in /"},
		"manual waits for the administrator":   {[]conf.FenceMethod{method("a", bad), method("b", device("human")), method("c", good)}, "-a -b", "waiting for fence_ack_manual"},
		"line break in a value is refused":     {[]conf.FenceMethod{method("a", device("fake", "port=1\naction=on"))}, "-a", `the value of "port" contains a line break`},
		"agent killed by a signal fails":       {[]conf.FenceMethod{method("a", device("fake", "status=$(kill -9 $$)")), method("b", good)}, "-a b", ""},
	} {
		t.Run(name, func(t *testing.T) {
			rep, err := node(fencer(t), t.Context(), config(c.methods...), 1)
			var runs []string
			for _, a := range rep {
				mark := a.Method
				if a.Error != "" {
					mark = "-" + mark
				}
				runs = append(runs, mark)
			}
			if got := strings.Join(runs, " "); got != c.runs {
				t.Errorf("attempts = %q; want %q", got, c.runs)
			}
			if c.err == "" && err != nil || c.err != "" && (err == nil || !strings.Contains(err.Error(), c.err)) {
				t.Errorf("Node = %v; want %q", err, c.err)
			}
		})
	}
}

// A success must mean that the node is cut off (docs/dev/rhcs/fencing-quorum.md, "Fence agents
// of today").
func TestMethodThatCutsNothingOff(t *testing.T) {
	plug := func(action, port string) conf.Device { return device("fake", "action="+action, "port="+port) }
	for name, c := range map[string]struct {
		devices []conf.Device
		err     string // empty: all devices are run
	}{
		"off":                             {[]conf.Device{plug("off", "1")}, ""},
		"reboot, in capitals":             {[]conf.Device{plug("Reboot", "1")}, ""},
		"off, on":                         {[]conf.Device{plug("off", "1"), plug("on", "1")}, ""},
		"off, off, on, on":                {[]conf.Device{plug("off", "1"), plug("off", "2"), plug("on", "1"), plug("on", "2")}, ""},
		"off of a list, on of each":       {[]conf.Device{plug("off", "1,2"), plug("on", "1"), plug("on", "2")}, ""},
		"status first":                    {[]conf.Device{plug("status", "1"), plug("off", "1")}, ""},
		"status":                          {[]conf.Device{plug("status", "1")}, `action "status" does not fence the node; use off or reboot`},
		"status, in quotes":               {[]conf.Device{plug(`" STATUS"`, "1")}, `does not fence the node`},
		"monitor":                         {[]conf.Device{plug("monitor", "1")}, `action "monitor" does not fence the node`},
		"list-status behind off":          {[]conf.Device{plug("off", "1"), plug("list-status", "1")}, `action "list-status" does not fence the node`},
		"metadata":                        {[]conf.Device{plug("metadata", "1")}, `does not fence the node`},
		"validate-all":                    {[]conf.Device{plug("validate-all", "1")}, `does not fence the node`},
		"on":                              {[]conf.Device{plug("on", "1")}, `action "on" does not fence the node; add an off action for the same plug before it`},
		"enable":                          {[]conf.Device{plug("enable", "1")}, `action "on" does not fence the node`},
		"on before off of the other plug": {[]conf.Device{plug("off", "1"), plug("on", "2")}, `action "on" does not fence the node`},
		"old status":                      {[]conf.Device{device("fake", "option=status")}, `action "status" does not fence the node`},
		"old status beside an action":     {[]conf.Device{device("fake", "option=status", "action=off")}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "record")
			for i := range c.devices {
				c.devices[i].Attrs = append(c.devices[i].Attrs, conf.Attr{Key: "record", Value: file})
			}
			attempts, err := fencer(t).Method(t.Context(), config(method("a", c.devices...)), 1, 0, 0)
			if c.err == "" {
				if err != nil || len(attempts) != len(c.devices) {
					t.Errorf("Method = %v, %v; want all run", attempts, err)
				}
				return
			}
			if err == nil || !strings.Contains(err.Error(), c.err) || len(attempts) != 1 || !strings.Contains(attempts[0].Error, c.err) {
				t.Errorf("Method = %+v, %v; want %s", attempts, err, c.err)
			}
			if _, err := os.Stat(file); err == nil {
				t.Error("an agent was run")
			}
		})
	}
}

func TestMethodByIndex(t *testing.T) {
	cfg := config(method("a", device("fake", "status=1")), method("b", device("fake")))
	for index, want := range []string{"exit status 1", ""} {
		attempts, err := fencer(t).Method(t.Context(), cfg, 1, index, 0)
		if len(attempts) != 1 || attempts[0].Error != want || (err == nil) != (want == "") {
			t.Errorf("Method %d = %+v, %v; want %q", index, attempts, err, want)
		}
	}
	for _, index := range []int{-1, 2} {
		if attempts, err := fencer(t).Method(t.Context(), cfg, 1, index, 0); !errors.Is(err, fence.ErrUndefined) || attempts != nil {
			t.Errorf("Method %d = %v, %v; want ErrUndefined", index, attempts, err)
		}
	}
}

// fence_watchdog is no program: the node resets itself when it has lost its
// quorum, if it has said that it would.
func TestWatchdog(t *testing.T) {
	for name, c := range map[string]struct {
		devices   []conf.Device
		selfFence time.Duration
		took      time.Duration
		err       string
	}{
		"is waited for":          {[]conf.Device{device("itself")}, 70 * time.Second, 70 * time.Second, ""},
		"without a watchdog":     {[]conf.Device{device("itself")}, 0, 0, "node1.example.com had no armed watchdog when it was last seen"},
		"beside another device":  {[]conf.Device{device("itself"), device("fake")}, time.Minute, 0, "this agent must be the only device in its method"},
		"the caller gives it up": {[]conf.Device{device("itself")}, time.Hour, 10 * time.Minute, "node1 is back"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeoutCause(t.Context(), 10*time.Minute, errors.New("node1 is back"))
				defer cancel()
				begin := time.Now()
				attempts, err := (&fence.Fencer{Path: "/none"}).Method(ctx, config(method("w", c.devices...)), 1, 0, c.selfFence)
				if took := time.Since(begin); took != c.took {
					t.Errorf("it took %v; want %v", took, c.took)
				}
				if len(attempts) != 1 || attempts[0].Agent != "fence_watchdog" || attempts[0].Error != c.err || (err == nil) != (c.err == "") {
					t.Errorf("Method = %+v, %v; want %q", attempts, err, c.err)
				}
			})
		})
	}
}

// What an agent leaves behind in another session cannot be killed, and is not
// waited for.
func TestChildThatEscapes(t *testing.T) {
	for _, status := range []string{"0", "1"} {
		file := filepath.Join(t.TempDir(), "pid")
		_, err := fencer(t).Method(t.Context(), config(method("a", device("fake", "escape="+file, "status="+status))), 1, 0, 0)
		if (err == nil) != (status == "0") {
			t.Errorf("exit status %s: Method = %v", status, err)
		}
		var pid int
		b, _ := os.ReadFile(file)
		if fmt.Sscan(string(b), &pid); pid <= 0 || syscall.Kill(pid, syscall.SIGKILL) != nil {
			t.Errorf("exit status %s: the child %d did not outlive Method", status, pid)
		}
	}
}

// Two nodes that are lost together hang on one switch, which takes one login at a
// time; while an agent hangs there, the other waits for its own time and no longer.
func TestOneLoginAtATime(t *testing.T) {
	dir := t.TempDir()
	agent := "#!/bin/sh\nmkdir " + dir + "/login || exit 1\ngrep -q hang && exec sleep 60\nsleep 0.3\nrmdir " + dir + "/login\n"
	if err := os.WriteFile(filepath.Join(dir, "fence_switch"), []byte(agent), 0o755); err != nil {
		t.Fatal(err)
	}
	cfg := config(method("1", device("switch", "port=1", "action=off"), device("switch", "port=1", "action=on")))
	cfg.Nodes = append(cfg.Nodes, conf.Node{Name: "node2", ID: 2, Fence: cfg.Nodes[0].Fence},
		conf.Node{Name: "node3", ID: 3, Fence: []conf.FenceMethod{method("1", device("switch", "hang=1", "delay=60"))}})
	cfg.FenceDevices = append(cfg.FenceDevices, conf.FenceDevice{Name: "switch", Agent: "fence_switch"})
	f := &fence.Fencer{Path: dir + ":/usr/bin:/bin"}
	both := func() (errs [2]error) {
		var wg sync.WaitGroup
		for i := range errs {
			wg.Go(func() { _, errs[i] = f.Method(t.Context(), cfg, cfg.Nodes[i].ID, 0, 0) })
		}
		wg.Wait()
		return errs
	}
	if errs := both(); errs != [2]error{} {
		t.Errorf("Method = %v; want success for both", errs)
	}
	cfg.FenceDaemon.AgentTimeout = time.Second
	hung := make(chan struct{})
	go func() { f.Method(t.Context(), cfg, 3, 0, 0); close(hung) }()
	for _, err := os.Stat(dir + "/login"); err != nil; _, err = os.Stat(dir + "/login") {
		time.Sleep(10 * time.Millisecond)
	}
	if errs := both(); errs[0] == nil || errs[1] == nil {
		t.Errorf("beside an agent that hangs: %v; want both to have tried", errs)
	}
	select {
	case <-hung:
		t.Error("the other agents waited for the end of the one that hangs")
	default:
	}
}

// An agent that cannot be killed, as its disk hangs, does not keep the next method
// from being tried. Here a tracer keeps its end from being seen.
func TestAgentThatCannotBeKilled(t *testing.T) {
	prereq.System(t)
	dir := t.TempDir()
	agent := `#!/bin/sh
setsid --fork python3 -c "import ctypes, os, time; ctypes.CDLL(None).ptrace(16, $$, 0, 0); [time.sleep(0.1) for _ in range(200) if os.path.exists('$0')]" >/dev/null 2>&1 &
exec sleep 60
`
	if err := os.WriteFile(filepath.Join(dir, "fence_stuck"), []byte(agent), 0o755); err != nil {
		t.Fatal(err)
	}
	cfg := config(method("a", device("stuck")))
	cfg.FenceDaemon.AgentTimeout = 3 * time.Second
	cfg.FenceDevices = append(cfg.FenceDevices, conf.FenceDevice{Name: "stuck", Agent: "fence_stuck"})
	_, err := (&fence.Fencer{Path: dir + ":/usr/bin:/bin"}).Method(t.Context(), cfg, 1, 0, 0)
	if err == nil || !strings.Contains(err.Error(), "did not exit after SIGKILL") {
		t.Errorf("Method = %v", err)
	}
}

func TestFloodIsCut(t *testing.T) {
	attempts, err := fencer(t).Method(t.Context(), config(method("a", device("fake", "flood=yes", "status=9"))), 1, 0, 0)
	if err == nil || len(attempts) != 1 || len(attempts[0].Error) > 2<<10 || !strings.HasPrefix(attempts[0].Error, "exit status 9") {
		t.Errorf("Method = %.3000q; want 2 KiB at most", fmt.Sprint(attempts, err))
	}
}

func TestErrorsTellWhatToDo(t *testing.T) {
	_, err := node(fencer(t), t.Context(), config(), 1)
	if !errors.Is(err, fence.ErrUndefined) {
		t.Errorf("Node without methods = %v; want ErrUndefined", err)
	}
	_, err = node(fencer(t), t.Context(), config(method("a", device("human"))), 1)
	if !errors.Is(err, fence.ErrManual) {
		t.Errorf("Node with fence_manual = %v; want ErrManual", err)
	}
	_, err = node(fencer(t), t.Context(), config(method("a", device("fake", "status=3"))), 1)
	if e, ok := errors.AsType[*fence.AgentError](err); !ok || e.Status != 3 {
		t.Errorf("Node = %#v; want an AgentError with status 3", err)
	}
	if _, err := node(fencer(t), t.Context(), config(), 9); err == nil {
		t.Error("Node of an unknown node = nil; want an error")
	}
}

// (docs/dev/rhcs/cman.md, "Fencing semantics"): device, then nodename, then fencedevice.
func TestArgumentsArriveOnStandardInput(t *testing.T) {
	const shared = "agent=fence_fake\nlogin=admin\npasswd=s3cret'\"x\n"
	for name, c := range map[string]struct{ device, want string }{
		"nodename is added":         {"port=4 action=off", "port=4\naction=off\nnodename=node1.example.com\n" + shared},
		"nodename given is kept":    {"nodename=plug7", "nodename=plug7\n" + shared},
		"what comes twice is twice": {"login=other", "login=other\nnodename=node1.example.com\n" + shared},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "record")
			dev := device("fake", append(strings.Fields(c.device), "record="+file)...)
			if _, err := node(fencer(t), t.Context(), config(method("a", dev)), 1); err != nil {
				t.Fatal(err)
			}
			b, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			input, argv, _ := strings.Cut(string(b), "argv:")
			if got := strings.Replace(input, "record="+file+"\n", "", 1); got != c.want {
				t.Errorf("agent read (-want +got):\n%s", cmp.Diff(c.want, got))
			}
			if !strings.HasSuffix(argv, "/fence_fake \n") || strings.Contains(argv, "s3cret") {
				t.Errorf("agent's command line = %q; want its name alone", argv)
			}
		})
	}
}

func TestSecretsAreTakenOutOfErrors(t *testing.T) {
	dev := device("fake", "echo=yes", "status=1", "snmp_priv_passwd=hid den", "community=*", "passwd_script=/etc/pw.sh")
	rep, err := node(fencer(t), t.Context(), config(method("a", dev)), 1)
	text := fmt.Sprint(err) + fmt.Sprintf("%+v", rep)
	for _, s := range []string{"s3cret", "hid den", "community=*\n"} {
		if strings.Contains(text, s) {
			t.Errorf("%q is shown in %s", s, text)
		}
	}
	for _, s := range []string{"cannot log in", "login=admin", "passwd=***", "snmp_priv_passwd=***", "passwd_script=/etc/pw.sh"} {
		if !strings.Contains(text, s) {
			t.Errorf("%q is missing in %s", s, text)
		}
	}
}

func TestHangingAgentIsKilledWithItsChildren(t *testing.T) {
	pids := filepath.Join(t.TempDir(), "pids")
	dev := device("fake", "hang="+pids)
	t.Run("by its time limit", func(t *testing.T) {
		f := fencer(t)
		cfg := config(method("a", dev), method("b", device("fake")))
		cfg.FenceDaemon.AgentTimeout = 3 * time.Second
		_, err := node(f, t.Context(), cfg, 1)
		if err != nil {
			t.Errorf("Node = %v; want success of the second method", err)
		}
		wantGone(t, pids)
	})
	t.Run("by its caller", func(t *testing.T) {
		os.Remove(pids)
		ctx, cancel := context.WithCancelCause(t.Context())
		go func() {
			for ctx.Err() == nil {
				if _, err := os.Stat(pids); err == nil {
					cancel(errors.New("node1 is back"))
				}
				time.Sleep(10 * time.Millisecond)
			}
		}()
		rep, err := node(fencer(t), ctx, config(method("a", dev), method("b", device("fake"))), 1)
		if err == nil || !strings.Contains(err.Error(), "node1 is back") || len(rep) != 1 {
			t.Errorf("Node = %v after %d attempts; want the cause after one", err, len(rep))
		}
		wantGone(t, pids)
	})
}

// wantGone waits until none of the processes in file runs any more.
func wantGone(t *testing.T, file string) {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var pids [2]int
	if n, err := fmt.Sscan(string(b), &pids[0], &pids[1]); n != 2 {
		t.Fatal(err)
	}
	for _, pid := range pids {
		for deadline := time.Now().Add(5 * time.Second); alive(pid); time.Sleep(10 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Errorf("process %d still runs", pid)
				syscall.Kill(pid, syscall.SIGKILL)
				break
			}
		}
	}
}

// alive reports whether a process runs; a zombie does not.
func alive(pid int) bool {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return false
	}
	_, rest, _ := strings.Cut(string(b), ") ")
	return !strings.HasPrefix(rest, "Z")
}

func TestUnfenceRunsAllDevices(t *testing.T) {
	cfg := config()
	if rep, err := fencer(t).Unfence(t.Context(), cfg, 1); err != nil || len(rep) != 0 {
		t.Errorf("Unfence without devices = %v, %v; want success", rep, err)
	}
	cfg.Nodes[0].Unfence = []conf.Device{device("fake", "status=1", "action=on"), device("fake", "action=on"), device("fake", "action=off")}
	rep, err := fencer(t).Unfence(t.Context(), cfg, 1)
	if err == nil || len(rep) != 3 || rep[0].Error == "" || rep[1].Error != "" || !strings.Contains(rep[2].Error, `action "off" does not unfence`) {
		t.Errorf("Unfence = %+v, %v; want all run but what does not unfence, and a failure", rep, err)
	}
}

// node fences node by its methods in file order, by one member, as the cluster
// does.
func node(f *fence.Fencer, ctx context.Context, cfg *conf.Config, id cluster.NodeID) ([]cluster.Attempt, error) {
	var all []cluster.Attempt
	for index := 0; ; index++ {
		attempts, err := f.Method(ctx, cfg, id, index, 0)
		all = append(all, attempts...)
		n := cfg.NodeByID(id)
		if err == nil || n == nil || index+1 >= len(n.Fence) || ctx.Err() != nil || errors.Is(err, fence.ErrManual) {
			return all, err
		}
	}
}
