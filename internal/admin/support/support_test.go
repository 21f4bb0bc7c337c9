package support

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Every secret in these tests contains "Zq".
const config = `<cluster name="alpha" config_version="2"><totem token="3000"/>
<!-- the root password is Zq-comment -->
<clusternodes><clusternode name="n1" nodeid="1"><fence><method name="1"><device name="bmc" hexadecimal_kg="Zq-kg"/></method></fence></clusternode></clusternodes>
<quorumd label="q"><heuristic program="mysqladmin -pZq-heuristic ping"/></quorumd>
<fencedevices><fencedevice name="bmc" agent="fence_ipmilan" ipaddr="192.0.2.1" passwd="Zq&amp;current"/>
<fencedevice name="pdu" agent="fence_apc" passwd="Zq"/></fencedevices>
<rm><vm name="web" status_program="PW=Zq-env check Zq-argument"/>
<service name="s"><netfs name="f" options="user=u,pass=Zq-mount"/></service></rm></cluster>`

func collect(t *testing.T, files map[string]string) Files {
	t.Helper()
	dir := t.TempDir()
	t.Setenv("PATH", filepath.Join(dir, "bin"))
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	host := Host{Config: dir + "/cluster.conf", StateDir: dir + "/state", LogDir: dir + "/log", Doctor: []string{"doctor"}}
	got := host.Collect(t.Context())
	for name, text := range got {
		if strings.Contains(text, "Zq") {
			t.Errorf("%s contains a secret:\n%.2000s", name, text)
		}
	}
	return got
}

func TestCollectRemovesSecrets(t *testing.T) {
	got := collect(t, map[string]string{
		"cluster.conf":                 config,
		"authkey":                      "Zq-authkey",
		"state/config/1.conf":          strings.Replace(config, "&amp;current", "-previous", 1),
		"state/records/vm:web/current": "Zq-tpm",
		"state/history":                `{"text":"agent said password=\"Zq two words\" and failed"}`,
		"log/fenced.log.1":             "ipmitool -P Zq-previous\nGET /?Zq%26current\n",
		"log/script.log":               "-----BEGIN OPENSSH PRIVATE KEY-----\nZq-key\n-----END OPENSSH PRIVATE KEY-----\ndone",
		"bin/doctor":                   "#!/bin/sh\necho 'login with Zq&current failed'; exit 1",
	})
	for _, want := range [][2]string{
		{"cluster.conf", `token="3000"`},
		{"cluster.conf", `ipaddr="192.0.2.1" passwd="***"`},
		{"cluster.conf", `status_program="check ***"`},
		{"history.jsonl", `password=\"***\" and failed"}`},
		{"logs/cluster/fenced.log.1", "ipmitool -P ***"},
		{"logs/cluster/script.log", "***\ndone"},
		{"doctor.txt", "login with *** failed\n[exit status 1]"},
		{"storage.txt", `"dlm_tool": executable file not found`},
	} {
		if !strings.Contains(got[want[0]], want[1]) {
			t.Errorf("%s lacks %q:\n%s", want[0], want[1], got[want[0]])
		}
	}
}

func TestMalformedConfigIsOmitted(t *testing.T) {
	got := collect(t, map[string]string{"cluster.conf": strings.Replace(config, `"Zq"`, `Zq`, 1)})
	if !strings.Contains(got["cluster.conf"], "omitted") {
		t.Errorf("cluster.conf = %q", got["cluster.conf"])
	}
}

func TestLongLogKeepsWholeLines(t *testing.T) {
	got := collect(t, map[string]string{"log/a.log": "passwd=" + strings.Repeat("Zq", maxFileSize) + "\nlast\n"})
	if want := "[earlier lines omitted]\nlast\n"; got["logs/cluster/a.log"] != want {
		t.Errorf("got %.100q, want %q", got["logs/cluster/a.log"], want)
	}
}

func TestEntriesStayInsideTheDirectory(t *testing.T) {
	var archive bytes.Buffer
	if err := Write(&archive, "report", time.Now(), Files{"n1/../../../etc/passwd": "x"}); err != nil {
		t.Fatal(err)
	}
	unpacked, err := gzip.NewReader(&archive)
	if err != nil {
		t.Fatal(err)
	}
	if header, err := tar.NewReader(unpacked).Next(); err != nil || header.Name != "report/etc/passwd" {
		t.Errorf("first entry: %+v, %v", header, err)
	}
}
