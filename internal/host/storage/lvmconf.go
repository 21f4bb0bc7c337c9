package storage

import (
	"fmt"
	"slices"
	"strings"
)

// LVMConf is LVM's main configuration file.
const LVMConf = "/etc/lvm/lvm.conf"

// Locking is the lock manager that LVM is configured for.
type Locking int

// The values of Locking.
const (
	LockingLocal   Locking = iota
	LockingDLM             // cmand runs lvmlockd
	LockingSanlock         // the distribution's units run lvmlockd
)

// LVMLocking returns the lock manager that LVM is configured for. A configured host ID indicates sanlock,
// which cannot work without one.
func (h Host) LVMLocking() Locking {
	enabled := map[string]bool{}
	for _, file := range []string{LVMConf, "/etc/lvm/lvmlocal.conf"} {
		text := h.read(file)
		settings, _ := parseLVMConf(text) // LVM reports syntax errors itself
		for _, s := range settings {
			enabled[s.path] = !slices.Contains([]string{"0", "n", "no", "off", "false"}, strings.Trim(text[s.value:s.end], `"'`))
		}
	}
	setsHostID := func(arg string) bool {
		return strings.HasPrefix(arg, "--host-id") || strings.HasPrefix(arg, "-i") || strings.HasPrefix(arg, "-F")
	}
	switch {
	case !enabled["global/use_lvmlockd"]:
		return LockingLocal
	case enabled["local/host_id"] || slices.ContainsFunc(h.lvmlockdArguments(), setsHostID):
		return LockingSanlock
	}
	return LockingDLM
}

// lvmSetting holds the byte offsets of a "name = value" setting, or of the "name {" that opens a section.
type lvmSetting struct {
	path              string // such as global/use_lvmlockd
	start, value, end int
}

// nextLVMToken returns the offsets of the first token at or after from. They are equal if no token is
// left.
func nextLVMToken(text string, from int) (start, end int) {
	const space, punctuation = " \t\r\n", "{}[]=,"
	until := func(i int, stop string) int {
		if n := strings.IndexAny(text[i:], stop); n >= 0 {
			return i + n
		}
		return len(text)
	}
	for i := from; i < len(text); i++ {
		switch c := text[i]; {
		case strings.IndexByte(space, c) >= 0:
		case c == '#':
			i = until(i, "\n")
		case strings.IndexByte(punctuation, c) >= 0:
			return i, i + 1
		case c == '"' || c == '\'':
			for end = i + 1; end < len(text) && text[end] != c; end++ {
				if c == '"' && text[end] == '\\' {
					end++
				}
			}
			return i, min(end+1, len(text))
		default:
			return i, until(i, space+punctuation+"#")
		}
	}
	return len(text), len(text)
}

// parseLVMConf finds the sections and settings of a file in lvm.conf(5) syntax.
func parseLVMConf(text string) (settings []lvmSetting, err error) {
	sections := []lvmSetting{{}}
	var last lvmSetting
	fail := func(offset int, what string) ([]lvmSetting, error) {
		return settings, fmt.Errorf("line %d: %s", 1+strings.Count(text[:offset], "\n"), what)
	}
	for start, end := nextLVMToken(text, 0); start < end; start, end = nextLVMToken(text, end) {
		switch token := text[start:end]; token {
		case "{":
			last.value, last.end = start, end
			settings, sections = append(settings, last), append(sections, last)
		case "}":
			if sections = sections[:len(sections)-1]; len(sections) == 0 {
				return fail(start, "unexpected }")
			}
		case "=":
			last.value, last.end = nextLVMToken(text, end)
			if strings.Trim(text[last.value:last.end], "{}=") == "" {
				return fail(start, last.path+" has no value")
			}
			settings, end = append(settings, last), last.end
		default:
			last = lvmSetting{path: strings.TrimPrefix(sections[len(sections)-1].path+"/"+token, "/"), start: start}
			continue
		}
		last = lvmSetting{start: end}
	}
	if len(sections) > 1 {
		return fail(sections[1].start, "section "+sections[1].path+" is not closed")
	}
	return settings, nil
}

// SetLVMLockd returns the text of an lvm.conf with use_lvmlockd set, and without the obsolete
// locking_type. Everything else is preserved.
func SetLVMLockd(text string, enable bool) (string, error) {
	settings, err := parseLVMConf(text)
	if err != nil {
		return "", err
	}
	value := "0"
	if enable {
		value = "1"
	}
	present := slices.ContainsFunc(settings, func(s lvmSetting) bool { return s.path == "global/use_lvmlockd" })
	for _, s := range slices.Backward(settings) {
		switch {
		case s.path == "global/use_lvmlockd":
			text = text[:s.value] + value + text[s.end:]
		case s.path == "global/locking_type":
			text = text[:s.start] + text[s.end:]
		case s.path == "global" && text[s.value] == '{' && !present:
			text, present = text[:s.end]+"\n\tuse_lvmlockd = "+value+"\n"+strings.TrimPrefix(text[s.end:], "\n"), true
		}
	}
	if !present {
		text += "\nglobal {\n\tuse_lvmlockd = " + value + "\n}\n"
	}
	return text, nil
}
