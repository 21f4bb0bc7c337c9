package qemuproc

import (
	"path/filepath"
	"slices"
	"strings"
)

// guest returns the guest name in a QEMU command line. isQEMU is false if the command line belongs to
// another program.
func guest(cmdline []byte) (name string, isQEMU bool) {
	argv := strings.Split(strings.TrimSuffix(string(cmdline), "\x00"), "\x00")
	isQEMU = usualName.MatchString(filepath.Base(argv[0]))
	for i, value := range argv[1:] {
		switch argv[i] {
		case "-chardev":
			isQEMU = isQEMU || slices.Contains(options(value), "id=charmonitor")
		case "-name", "--name":
			for n, option := range options(value) {
				switch key, value, named := strings.Cut(option, "="); {
				case named && key == "guest":
					name = value
				case n == 0 && !named:
					name = option
				}
			}
		}
	}
	if !isQEMU {
		return "", false
	}
	return name, true
}

// options splits a QEMU option list at commas. A doubled comma stands for a literal one.
func options(list string) []string {
	const comma = "\x00" // NUL cannot occur in an argument
	split := strings.Split(strings.ReplaceAll(list, ",,", comma), ",")
	for i := range split {
		split[i] = strings.ReplaceAll(split[i], comma, ",")
	}
	return split
}
