package resource

import (
	"fmt"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// The parsers in this file read the output of system tools. Unexpected output is an error, because
// treating it as "not present" would let a stop succeed without effect.

func unparsable(program, output string) error {
	return fmt.Errorf("cannot parse the output of %s: %.200q", program, output)
}

var (
	mountLine  = regexp.MustCompile(`^\d+ \d+:\d+$`)
	deviceLine = regexp.MustCompile(`^([0-9a-f]{1,8}) ([0-9a-f]{1,8}):([0-9a-f]{1,8})$`)
	inodeLine  = regexp.MustCompile(`^\d+:\d+$`)
)

// parseMounts returns the lines of findmnt --output ID,MAJ:MIN, one per mount. Empty output is an error.
func parseMounts(output string) ([]string, error) {
	var mounts []string
	for line := range strings.SplitSeq(output, "\n") {
		if line = words(line); !mountLine.MatchString(line) {
			return nil, unparsable("findmnt", output)
		}
		mounts = append(mounts, line)
	}
	return mounts, nil
}

// deviceFormat makes stat(1) print the mode and device number in hexadecimal. The decimal
// forms %Hr and %Lr require coreutils 9, which RHEL 9 lacks.
const deviceFormat = "--format=%f %t:%T"

// parseDevice returns MAJOR:MINOR in decimal, or "" if the file is not a block device.
func parseDevice(output string) (string, error) {
	fields := deviceLine.FindStringSubmatch(output)
	if fields == nil {
		return "", unparsable("stat", output)
	}
	number := func(i int) uint64 {
		// The regular expression deviceLine has validated the digits.
		n, _ := strconv.ParseUint(fields[i], 16, 32)
		return n
	}
	if number(1)&unix.S_IFMT != unix.S_IFBLK {
		return "", nil
	}
	return fmt.Sprintf("%d:%d", number(2), number(3)), nil
}

// parseAddresses parses lines of ip -o address, such as "2: eth0 inet 192.0.2.1/24 ...".
func parseAddresses(output string) ([]netip.Prefix, error) {
	var all []netip.Prefix
	for line := range strings.Lines(output) {
		fields := strings.Fields(line)
		if len(fields) < 4 {
			return nil, unparsable("ip", line)
		}
		// A point-to-point address has no prefix length, because ip prints that with the peer address.
		if local, err := netip.ParseAddr(fields[3]); err == nil {
			all = append(all, netip.PrefixFrom(local, local.BitLen()))
			continue
		}
		prefix, err := netip.ParsePrefix(fields[3])
		if err != nil {
			return nil, unparsable("ip", line)
		}
		all = append(all, prefix)
	}
	return all, nil
}
