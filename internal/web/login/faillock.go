package login

import (
	"bytes"
	"cmp"
	"os"
	"path/filepath"
	"regexp"
)

// pamInclude matches a line that includes a file of /etc/pam.d, up to the first character of that file's name. Debian's
// PAM looks for a relative name there, whatever directory it was started with.
var pamInclude = regexp.MustCompile(`(?im)^([ \t]*(?:@include|\S+[ \t]+(?:include|substack))[ \t]+)(?:/etc/pam\.d/)?([^\s/])`)

// withoutFaillock returns the directory of PAM's configuration for a recheck, which is valid until `release` is called.
// pam_faillock's account module never refuses, but it erases the user's failed logins and so ends a lockout. A copy of
// the configuration therefore has pam_permit in its place. If the copy fails, the original is used, because a
// revocation comes first.
func (s *Server) withoutFaillock() (dir string, release func()) {
	faillock, unchanged := []byte("pam_faillock.so"), func() {}
	files, found := map[string][]byte{}, false
	for _, from := range []string{"/usr/lib/pam.d", cmp.Or(s.ConfDir, "/etc/pam.d")} { // the later one overrides
		entries, _ := os.ReadDir(from)
		for _, e := range entries {
			if text, err := os.ReadFile(filepath.Join(from, e.Name())); err == nil {
				files[e.Name()] = bytes.ReplaceAll(text, faillock, []byte("pam_permit.so"))
				found = found || bytes.Contains(text, faillock)
			}
		}
	}
	if !found {
		return s.ConfDir, unchanged
	}
	dir, err := os.MkdirTemp("", "luci-pam")
	for name, text := range files {
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), pamInclude.ReplaceAll(text, []byte("${1}"+dir+"/${2}")), 0o600)
		}
	}
	if err != nil {
		os.RemoveAll(dir)
		s.Log.Warn("cannot copy PAM's configuration; the check of an account resets its failed logins", "err", err)
		return s.ConfDir, unchanged
	}
	return dir, func() { os.RemoveAll(dir) }
}
