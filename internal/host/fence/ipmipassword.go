package fence

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"
	"unicode"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/proc"
	"fangnetz/internal/sys/ssh"
)

// ipmiWrapper takes the place of ipmitool, and replaces "-P PASSWORD" with "-E". Its parameters are the quoted password,
// Kg key and program. It sets the variables itself, because sudo clears the environment.
const ipmiWrapper = `#!/bin/sh
skip=
for arg; do
	shift
	if [ -n "$skip" ]; then skip=; elif [ "$arg" = -P ]; then skip=1; set -- "$@" -E; else set -- "$@" "$arg"; fi
done
export IPMITOOL_PASSWORD=%s IPMI_KGKEY=%s
[ -z "$IPMI_KGKEY" ] || set -- -K "$@"
exec %s "$@"
`

// wrapperTestTime is the timeout for the test of an ipmiWrapper.
const wrapperTestTime = 5 * time.Second

// RunAgent runs a fence agent once, with parameters in the format of its standard input.
func (f *Fencer) RunAgent(ctx context.Context, agent, input string, out io.Writer) error {
	path, err := find(agent, f.searchPath())
	if err != nil {
		return &AgentError{Status: -1, Cause: err}
	}
	l := line{agent: agent}
	for text := range strings.Lines(input) {
		key, value, _ := strings.Cut(strings.TrimSuffix(text, "\n"), "=")
		l.attrs = append(l.attrs, conf.Attr{Key: key, Value: value})
	}
	l.hide = secrets(l.attrs)
	l, release := f.withoutIPMIPassword(ctx, l)
	defer release()
	return f.execute(ctx, path, nil, l.input(), l.hide, out)
}

// withoutIPMIPassword returns a line with which fence_ipmilan puts no password into the arguments of ipmitool. The line
// is valid until `release` is called. It is unchanged if the wrapper does not work, because fencing comes first.
func (f *Fencer) withoutIPMIPassword(ctx context.Context, l line) (_ line, release func()) {
	unchanged := func() {}
	if !conf.UsesIPMI(l.agent) {
		return l, unchanged
	}
	password := l.verbatim("password", "passwd")
	if script := l.verbatim("password_script", "passwd_script"); script != "" {
		out := proc.Head(4 << 10)
		_ = f.execute(ctx, "/bin/sh", []string{"-c", script}, "", nil, out) // the agent ignores the exit status too
		password = strings.TrimRightFunc(out.Raw(), unicode.IsSpace)
	}
	if password == "" {
		return l, unchanged
	}
	// A file in memory needs no free space and no mount that allows programs, and a crash leaves nothing behind.
	fd, err := unix.MemfdCreate("ipmitool", unix.MFD_CLOEXEC)
	if err != nil {
		return l, unchanged
	}
	file, path := os.NewFile(uintptr(fd), "ipmitool"), fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), fd)
	key := l.kgKey()
	_, err = fmt.Fprintf(file, ipmiWrapper, ssh.Quote(password), ssh.Quote(key), ssh.Quote(l.helperPath("ipmitool")))
	if err != nil || !f.wrapperWorks(ctx, l, path) {
		file.Close()
		return l, unchanged
	}
	l.attrs = slices.DeleteFunc(slices.Clone(l.attrs), func(a conf.Attr) bool {
		return strings.HasPrefix(a.Key, "passw") || key != "" && strings.ReplaceAll(a.Key, "-", "_") == "hexadecimal_kg"
	})
	l.attrs = append(l.attrs, conf.Attr{Key: "ipmitool_path", Value: path})
	return l, func() { file.Close() }
}

// kgSize is the length of IPMI's Kg key in bytes. ipmitool pads a shorter key with NULs.
const kgSize = 20

// kgKey returns the bytes of hexadecimal_kg. It returns "" if ipmitool would refuse the key, or if a NUL keeps it out of
// the environment.
func (l line) kgKey() string {
	key, err := hex.DecodeString(l.verbatim("hexadecimal_kg"))
	unpadded := bytes.TrimRight(key, "\x00")
	if err != nil || len(key) > kgSize || slices.Contains(unpadded, 0) {
		return ""
	}
	return string(unpadded)
}

// wrapperWorks reports whether the password reaches ipmitool when the wrapper is run as the agent runs it. A site's
// rules for sudo or its own ipmitool_path can prevent that. The test sends nothing to the BMC.
func (f *Fencer) wrapperWorks(ctx context.Context, l line, wrapper string) bool {
	ctx, cancel := context.WithTimeout(ctx, wrapperTestTime)
	defer cancel()
	if conf.IsYes(l.verbatim("use_sudo", "sudo")) {
		wrapper = l.helperPath("sudo") + " " + wrapper
	}
	out := proc.Head(4 << 10)
	err := f.execute(ctx, "/bin/sh", []string{"-c", wrapper + " -E -V 2>&1"}, "", nil, out)
	return err == nil && strings.Contains(out.Raw(), " version ") && !strings.Contains(out.Raw(), "Unable to read ")
}

// helperPath returns the path under which the agent runs a helper program.
func (l line) helperPath(name string) string {
	usual := "/usr/bin/" + name
	if p := l.meta.parameter(name + "_path"); p != nil {
		usual = cmp.Or(p.Default, usual)
	}
	return cmp.Or(l.verbatim(name+"_path"), usual)
}

// verbatim returns a parameter exactly as the agents read it. Unlike get, it keeps the blanks that they keep.
func (l line) verbatim(names ...string) string {
	for _, a := range slices.Backward(l.attrs) {
		if slices.Contains(names, strings.ReplaceAll(a.Key, "-", "_")) {
			value := strings.TrimRightFunc(a.Value, unicode.IsSpace)
			if len(value) > 1 && value[0] == '"' && value[len(value)-1] == '"' {
				return value[1 : len(value)-1]
			}
			return value
		}
	}
	return ""
}
