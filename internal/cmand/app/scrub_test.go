package app

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"fangnetz/internal/model/conf"
)

// secretsOf are those of a file with this password.
func secretsOf(t *testing.T, password string) *conf.Secrets {
	t.Helper()
	doc, err := conf.Parse("c", fmt.Appendf(nil, `<cluster name="a" config_version="1"><fencedevices><fencedevice name="b" agent="c" passwd="%s"/></fencedevices></cluster>`, password))
	if err != nil {
		t.Fatal(err)
	}
	c, _ := doc.Config()
	return c.Secrets
}

// quoting is a value that makes its text only when it is asked.
type quoting string

func (q quoting) LogValue() slog.Value { return slog.StringValue("lazy " + string(q)) }

func TestTheLogHidesSecrets(t *testing.T) {
	var out bytes.Buffer
	known := &secrets{}
	log := slog.New(scrubber{slog.NewTextHandler(&out, nil), known})
	log.Info("before a configuration", "n", 1)
	known.set(secretsOf(t, "old-pass"))
	known.set(secretsOf(t, "correct horse"))
	known.set(secretsOf(t, "correct horse"))
	for _, secret := range []string{"old-pass", "correct horse"} {
		log.Info("said "+secret, "text", secret, "err", errors.New("exit 1: "+secret), "list", []string{"a", secret},
			"lazy", quoting(secret), slog.Group("g", slog.String("inner", secret)), "bytes", fmt.Sprint(secret))
		log.With("with", secret).WithGroup("h").Warn("again", "x", secret)
	}
	known.set(secretsOf(t, "third-pass"))
	log.Info("old-pass is nobody's any more", "n", 42, "yes", true)
	text := out.String()
	if strings.Contains(text, "correct horse") || strings.Count(text, "old-pass") != 1 {
		t.Errorf("the log shows a secret:\n%s", text)
	}
	if n := strings.Count(text, conf.Redacted); n != 2*9 {
		t.Errorf("%d of 18 secrets are hidden:\n%s", n, text)
	}
	if !strings.Contains(text, "n=42 yes=true") {
		t.Errorf("what is no secret is gone:\n%s", text)
	}
}
