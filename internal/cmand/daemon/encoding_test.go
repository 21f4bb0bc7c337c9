package daemon_test

import (
	"os"
	"strings"
	"testing"

	"fangnetz/internal/testing/daemontest"
)

// Messages carry only UTF-8, so an update in another encoding must be converted first.
func TestUpdateInALegacyEncoding(t *testing.T) {
	bubble(t, 2, 1, func(t *testing.T, c *daemontest.Cluster) {
		active, err := os.ReadFile(c.ConfigFile(1))
		if err != nil {
			t.Fatal(err)
		}
		_, body, _ := strings.Cut(strings.Replace(string(active), `config_version="1"`, `config_version="2"`, 1), "<cluster ")
		text := "<?xml version='1.0' encoding='ISO-8859-1'?><!-- m\xfcller --><cluster " + body
		answer, err := c.Node(1).Update(t.Context(), "", "new.conf", []byte(text))
		if stored, _ := os.ReadFile(c.ConfigFile(2)); !strings.Contains(string(stored), "'UTF-8'?><!-- müller -->") {
			t.Errorf("update = %+v, %v; node 2 has %q", answer, err, stored)
		}
	})
}
