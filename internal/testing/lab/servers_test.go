package lab

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/testing/prereq"
)

// TestServers runs the database example of docs/services.md and the web server example of
// cluster-resources(5), and repeatedly cuts the power of their node.
func TestServers(t *testing.T) {
	prereq.Long(t)
	s := &story{Lab: rack(t, 2, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Host("host1"), s.Host("host2")
	for _, name := range []string{"db", "www", "nfs"} {
		if _, err := s.AddVolume(t.Context(), name, 256<<20); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.PowerOn(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.follow(t, "A database", prepared)
	prepare, www := webServerExample(t)
	shell(t, s.host1, prepare)
	shell(t, s.host1, "mkfs.ext4 -q /dev/mapper/nfs && mount /dev/mapper/nfs /mnt && echo for any node >/mnt/file && umount /mnt")
	conf := serviceConf(s.Hosts, example(t, "A database")+www+exportService)
	s.manage(t, conf)
	s.follow(t, "A database", configured)
	run(t, s.host2, "clusvcadm", "-e", "service:www")
	page(t)
	run(t, s.host1, "clusvcadm", "-r", "service:www")
	awaitService(t, time.Minute, "service:www", "started "+s.host1.ClusterName(), s.host1)
	page(t)
	rows := writeRows(t)

	t.Run("the other node cannot mount the disk", func(t *testing.T) {
		said := doubleMounts(t)
		if out := try(t, s.host2, "mount", "/dev/mapper/db", "/mnt"); out.Exit == 0 {
			t.Error("it has mounted it")
		}
		if n := said(); n != 1 {
			t.Errorf("the kernel speaks of %d double mounts; want 1", n)
		}
	})
	t.Run("an NFS export moves", s.exports)
	said := doubleMounts(t)
	owner, other := s.host1, s.host2
	for n := range 20 {
		rows.acknowledged(t, time.Minute)
		cut := time.Now()
		if err := owner.PowerOff(); err != nil {
			t.Fatal(err)
		}
		rows.acknowledged(t, 2*time.Minute)
		t.Logf("power cut %d: rows are written again %v after it", n+1, time.Since(cut).Round(100*time.Millisecond))
		awaitService(t, time.Minute, "service:db", "started "+other.ClusterName(), other)
		page(t)
		s.awaitMembers(t, time.Minute, s.Hosts...) // the BMC has powered the host on again
		owner, other = other, owner
	}
	rows.check(t)
	if n := said(); n != 0 {
		t.Errorf("a disk that was mounted was to be mounted on the other node too, %d times", n)
	}
	t.Run("an init script does as well", func(t *testing.T) {
		before := run(t, owner, "pgrep", "-o", "apache2")
		next := regexp.MustCompile("<apache .*/>").ReplaceAllString(conf, `<script name="www" file="/etc/init.d/apache2"/>`)
		next = strings.Replace(next, `config_version="1"`, `config_version="2"`, 1)
		if err := owner.WriteFile("/root/next.conf", next, 0o640); err != nil {
			t.Fatal(err)
		}
		run(t, owner, "ccs_tool", "update", "/root/next.conf")
		eventually(t, 30*time.Second, "the script has started another server", func() string {
			if now := try(t, owner, "pgrep", "-o", "apache2").Stdout; now == "" || now == before {
				return "process " + now
			}
			return ""
		})
		page(t)
		run(t, owner, "clusvcadm", "-d", "service:www")
		if out := try(t, owner, "pgrep", "apache2"); out.Stdout != "" {
			t.Errorf("after clusvcadm -d there are processes %s", out.Stdout)
		}
	})
}

// webServerExample returns the commands that prepare the disk of the example in cluster-resources(5), and its <service>.
func webServerExample(t *testing.T) (prepare, service string) {
	t.Helper()
	text, err := os.ReadFile("../../../man/cluster-resources.5")
	must(t, err)
	_, examples, _ := strings.Cut(string(text), "\n.Sh EXAMPLES\n")
	blocks := regexp.MustCompile(`(?s)\.Bd [^\n]*\n(.*?)\n\.Ed`).FindAllStringSubmatch(examples, -1)
	if len(blocks) != 2 {
		t.Fatalf("cluster-resources(5) has %d example blocks; want 2", len(blocks))
	}
	return strings.ReplaceAll(strings.TrimPrefix(blocks[0][1], "# "), "\n# ", " && "), blocks[1][1] + "\n"
}

// serviceConf is a cluster.conf with these services.
func serviceConf(hosts []*Host, services string) string {
	rm := `<rm status_poll_interval="2">` + services + "</rm>\n"
	return regexp.MustCompile(`(?s)    <rm .*</rm>\n`).ReplaceAllLiteralString(Article{Version: 1, Services: true}.Text(hosts), rm)
}

// manage starts cmand on all hosts, now and at each boot.
func (s *story) manage(t *testing.T, conf string) {
	t.Helper()
	for _, h := range s.Hosts {
		shell(t, h, "install -d -o postgres /var/log/postgresql; install -d /var/log/apache2") // normally created by the packages
		if err := h.WriteFile(confFile, conf, 0o640); err != nil {
			t.Fatal(err)
		}
		if err := h.Enable(true); err != nil {
			t.Fatal(err)
		}
		if err := h.Start(t.Context(), "cmand"); err != nil {
			t.Fatal(err)
		}
	}
	s.awaitMembers(t, 30*time.Second, s.Hosts...)
}

// page waits until the web server serves what is on its disk.
func page(t *testing.T) {
	t.Helper()
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	eventually(t, time.Minute, "the page is served", func() string {
		answer, err := client.Get("http://192.168.10.52/")
		if err != nil {
			return err.Error()
		}
		defer answer.Body.Close()
		text, err := io.ReadAll(answer.Body)
		if string(text) != "It works on any node.\n" {
			return fmt.Sprintf("%s %q %v", answer.Status, text, err)
		}
		return ""
	})
}

// doubleMounts returns a function that counts the kernel's new messages about a disk that is
// mounted elsewhere. The kernel log is a ring buffer, so old messages can disappear.
func doubleMounts(t *testing.T) func() int {
	t.Helper()
	const readAll, size = 3, 10 // syslog(2)
	mark := fmt.Sprintf("%s %d", t.Name(), time.Now().UnixNano())
	if err := os.WriteFile("/dev/kmsg", []byte(mark), 0); err != nil {
		t.Fatal(err)
	}
	return func() int {
		t.Helper()
		n, err := unix.Klogctl(size, nil)
		if err != nil {
			t.Fatal(err)
		}
		text := make([]byte, n)
		if n, err = unix.Klogctl(readAll, text); err != nil {
			t.Fatal(err)
		}
		output := string(text[:n])
		if _, later, found := strings.Cut(output, mark); found {
			output = later
		}
		return strings.Count(output, "Device is already active on another node")
	}
}

// rowWriter is a database client that inserts each number once and records which inserts were
// acknowledged.
type rowWriter struct {
	cancel context.CancelFunc
	done   chan struct{}
	mu     sync.Mutex
	known  []int
	last   error // of the latest connection
}

const rowClient = "host=192.168.10.51 user=app password=secret dbname=app connect_timeout=1 tcp_user_timeout=1000"

func psql(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "psql", append([]string{"-X", "-A", "-t", "-q", "-v", "ON_ERROR_STOP=1", rowClient}, args...)...)
}

// writeRows creates the table, and inserts rows until check is called.
func writeRows(t *testing.T) *rowWriter {
	t.Helper()
	if out, err := psql(t.Context(), "-c", "create table rows (n int primary key)").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	w := &rowWriter{done: make(chan struct{})}
	ctx, cancel := context.WithCancel(t.Context())
	w.cancel = cancel
	go func() {
		defer close(w.done)
		for next := 1; ctx.Err() == nil; {
			var err error
			next, err = w.write(ctx, next)
			w.mu.Lock()
			w.last = err
			w.mu.Unlock()
			time.Sleep(50 * time.Millisecond)
		}
	}()
	t.Cleanup(func() { cancel(); <-w.done })
	return w
}

// write inserts numbers, starting at next, until the connection closes. It returns the first
// number that it did not try.
func (w *rowWriter) write(ctx context.Context, next int) (int, error) {
	cmd := psql(ctx)
	in, err := cmd.StdinPipe()
	if err != nil {
		return next, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return next, err
	}
	var output strings.Builder
	cmd.Stderr = &output
	if err := cmd.Start(); err != nil {
		return next, err
	}
	answers := bufio.NewScanner(out)
	for ; ctx.Err() == nil; next++ {
		fmt.Fprintf(in, "insert into rows values (%d) returning n;\n", next)
		if !answers.Scan() || answers.Text() != strconv.Itoa(next) {
			next++
			break
		}
		w.mu.Lock()
		w.known = append(w.known, next)
		w.mu.Unlock()
		time.Sleep(2 * time.Millisecond)
	}
	in.Close()
	return next, fmt.Errorf("%v: %s", cmd.Wait(), output.String())
}

// acknowledged waits for ten more rows.
func (w *rowWriter) acknowledged(t *testing.T, limit time.Duration) {
	t.Helper()
	count := func() (int, error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		return len(w.known), w.last
	}
	before, _ := count()
	eventually(t, limit, "rows are written", func() string {
		if n, err := count(); n < before+10 {
			return fmt.Sprintf("%d of 10, %v", n-before, err)
		}
		return ""
	})
}

// check fails the test if an acknowledged row is missing.
func (w *rowWriter) check(t *testing.T) {
	t.Helper()
	w.cancel()
	<-w.done
	out, err := psql(t.Context(), "-c", "select n from rows").Output()
	if err != nil {
		t.Fatal(err)
	}
	there := map[string]bool{}
	for n := range strings.FieldsSeq(string(out)) {
		there[n] = true
	}
	lost := slices.DeleteFunc(slices.Clone(w.known), func(n int) bool { return there[strconv.Itoa(n)] })
	t.Logf("%d rows were acknowledged, %d are there", len(w.known), len(there))
	if len(lost) > 0 || len(w.known) == 0 {
		t.Errorf("%d acknowledged rows were lost: %v", len(lost), lost)
	}
}
