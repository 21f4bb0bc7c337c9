package conf_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/model/conf"
)

func TestExposed(t *testing.T) {
	const with, without = ` passwd="a"`, ``
	for _, c := range []struct {
		name, file string // below the folder
		passwd     string
		mode       os.FileMode
		want       string // in the one finding; empty: none
	}{
		{"passwords for everyone", "cluster.conf", with, 0o644, "every user can read the passwords"},
		{"passwords for a group", "cluster.conf", with, 0o640, ""},
		{"no passwords", "cluster.conf", without, 0o644, ""},
		{"a group writes", "cluster.conf", without, 0o660, "who can write it can run programs as root"},
		{"a key for a group", "key", without, 0o440, "who can read the corosync key"},
		{"a key for root", "key", without, 0o400, ""},
		{"an SSH key for everyone", ".ssh/id_ed25519", without, 0o604, "who can read it can log in to the other nodes"},
		{"an SSH key for root", ".ssh/id_ed25519", without, 0o600, ""},
		{"a public key for everyone", ".ssh/id_ed25519.pub", without, 0o644, ""},
		{"who may log in, for everyone", ".ssh/authorized_keys", without, 0o666, "anyone who can write it can log in to this node"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, c.file)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			if err := os.Chmod(path, c.mode); err != nil {
				t.Fatal(err)
			}
			doc, err := conf.Parse("c", []byte(`<cluster name="a" config_version="1"><cman keyfile="`+filepath.Join(dir, "key")+
				`"/><fencedevices><fencedevice name="b" agent="c"`+c.passwd+`/></fencedevices></cluster>`))
			if err != nil {
				t.Fatal(err)
			}
			config, _ := doc.Config()
			found := config.Exposed(filepath.Join(dir, "cluster.conf"), dir)
			switch {
			case c.want == "" && len(found) > 0, c.want != "" && len(found) != 1:
				t.Errorf("Exposed = %q", found)
			case c.want != "" && (!strings.HasPrefix(found[0], path+" has mode 0") || !strings.Contains(found[0], c.want)):
				t.Errorf("Exposed = %q; want %q of %s", found, c.want, path)
			}
		})
	}
}

func TestDefaultKeyIsExposed(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.WriteFile(dir+"/authkey", nil, 0o600), os.Chmod(dir+"/authkey", 0o644)); err != nil {
		t.Fatal(err)
	}
	if found := new(conf.Config).Exposed(dir+"/cluster.conf", ""); len(found) != 1 || !strings.Contains(found[0], "authkey has mode 0644") {
		t.Errorf("Exposed = %q; want the key", found)
	}
}
