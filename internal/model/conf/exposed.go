package conf

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// PendingKeySuffix is appended to the name of the corosync key file to name a pending key, which becomes
// active after all nodes have been stopped.
const PendingKeySuffix = "-new"

// RevokedKeySuffix is appended to the name of the corosync key file to name the list of keys that cmand must replace.
const RevokedKeySuffix = "-revoked"

// Exposure returns a one-line warning if cluster traffic is not protected by a secret key. It returns "" if
// the cluster has a single node, or if secauth is on and the key comes from a file. `found` is true if the host
// has a key file from ccs_tool genkey; that file is used if the configuration names none. `waits` is true if a
// pending key file exists.
func (c *Config) Exposure(found, waits bool) string {
	const exposed = "anyone on the cluster network who knows the name can join and control the cluster"
	switch {
	case len(c.Nodes) < 2:
		return ""
	case !c.Totem.SecAuth:
		return "cluster traffic is neither authenticated nor encrypted because <totem secauth> is off: anyone on the cluster network can join and control the cluster, and default builds of corosync after 3.1.10 refuse to start"
	case c.KeyFile != "" || found:
		return ""
	case waits:
		return "the new corosync key is not active until all nodes have been stopped, and the current key is derived from the cluster name: " + exposed + "; run ccs_tool genkey to change the key online"
	}
	return "the corosync key is derived from the cluster name: " + exposed + "; cmand replaces it with a random key when all nodes are members"
}

// Exposed returns a warning for each administrator-maintained file whose permissions are too open. It checks
// the cluster.conf at the path `file`, the key file that the configuration names or the one beside `file`, and the SSH keys in the
// home directory. A file is skipped if stat fails. An empty argument disables the corresponding check.
func (c *Config) Exposed(file, home string) (warnings []string) {
	for _, f := range c.ExposedFiles(file, home) {
		warnings = append(warnings, f.Warning)
	}
	return warnings
}

// ExposedFile is a file whose permissions are too open, with the mode that it should have.
type ExposedFile struct{ Path, Mode, Warning string }

// ExposedFiles is Exposed, with the remedy for each file.
func (c *Config) ExposedFiles(file, home string) (found []ExposedFile) {
	visit := func(path string, forbidden fs.FileMode, why, mode string) {
		fi, err := os.Stat(path)
		if err == nil && fi.Mode().IsRegular() && fi.Mode().Perm()&forbidden != 0 {
			found = append(found, ExposedFile{path, mode, fmt.Sprintf("%s has mode %04o: %s; expected %s", path, fi.Mode().Perm(), why, mode)})
		}
	}
	key := c.KeyFile
	if file != "" {
		key = cmp.Or(key, filepath.Join(filepath.Dir(file), "authkey"))
		visit(file, 0o022, "anyone who can write it can run programs as root on all nodes", "0640")
		if c.Secrets.any() {
			visit(file, 0o004, "every user can read the passwords in it", "0640")
		}
	}
	visit(key, 0o077, "anyone who can read the corosync key can join and control the cluster", "0400")
	if home == "" {
		return found
	}
	keys, _ := filepath.Glob(filepath.Join(home, ".ssh", "id_*")) // Glob fails only for an invalid pattern.
	for _, key := range keys {
		if !strings.HasSuffix(key, ".pub") {
			visit(key, 0o077, "anyone who can read it can log in to the other nodes", "0600")
		}
	}
	visit(filepath.Join(home, ".ssh", "authorized_keys"), 0o022, "anyone who can write it can log in to this node", "0600")
	return found
}

// any reports whether there is any secret, including one that is too short to redact.
func (s *Secrets) any() bool { return s != nil && s.some }
