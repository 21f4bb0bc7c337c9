package repo

import (
	"os"
	"os/exec"
	"testing"
)

// The lab's cache must not offer a test anything that the current scripts do not build.
func TestCacheHoldsOnlyCurrentBuilds(t *testing.T) {
	const built = `set -eu; . internal/testing/lab/deps/cache.sh; cd "$dir"; cache=$PWD/cache
mkdir -p cache/guest new; touch cache/guest/old.ko; echo 1 >script; echo kernel >new/vmlinuz
cache_install new guest script
`
	const report = `
if cache_is_current guest script; then echo current; else echo rebuild; fi
cache_strays | xargs -r -n 1 basename`
	for _, tt := range []struct{ name, change, want string }{
		{"a build replaces the whole directory", `ls cache/guest`, "stamp\nvmlinuz\ncurrent\n"},
		{"a changed script", `echo 2 >script`, "rebuild\n"},
		{"a file from another commit", `touch cache/guest/button.ko`, "rebuild\n"},
		{"a missing file", `rm cache/guest/vmlinuz`, "rebuild\n"},
		{"a directory from another commit", `mkdir cache/modules; touch cache/kernel.deb`, "current\nmodules\n"},
		{"an empty cache", `rm -r cache/guest`, "rebuild\n"},
	} {
		cmd := exec.Command("bash", "-c", built+tt.change+report)
		cmd.Env = append(os.Environ(), "dir="+t.TempDir())
		if out, err := cmd.CombinedOutput(); err != nil || string(out) != tt.want {
			t.Errorf("%s: got %q, %v; want %q", tt.name, out, err, tt.want)
		}
	}
}
