package cluster

// Release is a release of Red Hat Cluster Suite whose output formats and messages a command emulates.
type Release int

const (
	Release318  Release = iota // 3.1.8, the last 3.x: RHEL 6
	Release3012                // 3.0.12: RHEL 6.0
	Release2                   // the 2.x line of July 2008: RHEL 5
)

// ReleaseOf parses the value of RHCS_COMPAT, which names a RHEL release: `6.0`, `5` or `5.2`. Any other
// value selects 3.1.8.
func ReleaseOf(compat string) Release {
	switch compat {
	case "6.0":
		return Release3012
	case "5", "5.2":
		return Release2
	}
	return Release318
}

// Message returns the text that release r printed for result. Older releases knew fewer results and printed
// "Unknown" for the others (docs/dev/rhcs/clusvcadm.md, "Result line and result codes").
func (r Release) Message(result Result) string {
	last := Warning
	switch r {
	case Release3012:
		if result == Denied {
			return "Permissing denied"
		}
		last = Denied
	case Release2:
		last = NotRunnable
	}
	if result < last {
		return "Unknown"
	}
	return result.String()
}
