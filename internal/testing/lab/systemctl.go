package lab

const systemctlScript = `#!/bin/sh
end() {
	pkill "-$1" -x cmand
	while pgrep -x -r R,S,D cmand >/dev/null; do sleep 0.1; done
}
[ "$1" != --quiet ] || shift
case "$1 ${2%.service}" in
'start cmand') pgrep -x -r R,S,D cmand >/dev/null || /etc/rc.boot cmand ;;
'stop cmand') end TERM ;;
'restart cmand') end KILL && /etc/rc.boot cmand ;; # without systemd, only a crash leaves the services running
'enable cmand') touch ` + enabledFile + ` ;;
'disable cmand') rm -f ` + enabledFile + ` ;;
*)
	echo 'The hosts of the lab have no systemd. This systemctl can only start, stop, restart, enable and disable cmand.' >&2
	exit 1
	;;
esac
`

// AddSystemctl gives a namespace host a stand-in for systemctl, which controls only cmand.
func (h *Host) AddSystemctl() error {
	return h.WriteFile("/usr/sbin/systemctl", systemctlScript, 0o755)
}
