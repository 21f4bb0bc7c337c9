package daemon

import (
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// hunter are the secrets of a file whose password is hunter2, and whose
// status_program has one too.
func hunter(t *testing.T) *conf.Secrets {
	t.Helper()
	doc, err := conf.Parse("c", []byte(`<cluster name="a" config_version="1"><fencedevices><fencedevice name="b" agent="c" passwd="hunter2"/></fencedevices>
		<rm><vm name="web" status_program="PASSWORD=of-the-program check"/></rm></cluster>`))
	if err != nil {
		t.Fatal(err)
	}
	c, _ := doc.Config()
	return c.Secrets
}

func TestHistoryOfAnEarlierReleaseIsScrubbed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "history")
	entry := cluster.Entry{Began: 1, Ended: 2, Service: "vm:web", What: "recover", Reason: `status_program "PASSWORD=of-the-program": exit status 1`}
	text, err := json.Marshal(entry)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, append(text, '\n'), 0o640); err != nil {
		t.Fatal(err)
	}
	h := openHistory(path, hunter(t), slog.New(slog.DiscardHandler))
	if got := h.of(""); len(got) != 1 || got[0].Reason != `status_program "PASSWORD=***": exit status 1` {
		t.Errorf("the history is %+v", got)
	}
	h.add(cluster.Entry{Began: h.now(), Ended: h.now(), What: "quorum"})
	if err := h.save(); err != nil {
		t.Fatal(err)
	}
	after, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(after), "of-the-program") || strings.Count(string(after), "\n") != 2 {
		t.Errorf("the file is\n%s", after)
	}
}
