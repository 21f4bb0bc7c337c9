package ssh

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/sys/wait"
)

func TestKeysAreInstalledOnce(t *testing.T) {
	needSSH(t)
	home := t.TempDir()
	t.Setenv("HOME", home)
	d, to := &Dialer{File: home + "/config"}, Destination{Host: "web"}
	write(t, d.File, strings.ReplaceAll("IdentityFile DIR/id_ed25519\nIdentityFile DIR/.ssh/id_ecdsa\nUserKnownHostsFile DIR/known\n", "DIR", home))
	write(t, home+"/id_ed25519", "unusable")
	keys := wait.Map([]int{1, 2}, 2, func(int) string {
		key, err := d.PublicKey(t.Context(), to)
		if err != nil {
			t.Error(err)
		}
		return key + "\n"
	})
	write(t, home+"/.ssh/authorized_keys", "# no line end")
	cmd := exec.Command("sh", "-c", AuthorizeScript)
	cmd.Stdin = strings.NewReader(keys[0] + keys[1])
	first := keyText(edKey(t))
	if err := errors.Join(cmd.Run(), d.Trust(t.Context(), to, first), d.Trust(t.Context(), to, keyText(edKey(t)))); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{"id_ed25519": "unusable", ".ssh/authorized_keys": "# no line end\n" + keys[0], "known": "web " + first + "\n"} {
		if got, _ := os.ReadFile(filepath.Join(home, file)); string(got) != want {
			t.Errorf("%s has %q; want %q", file, got, want)
		}
	}
}
