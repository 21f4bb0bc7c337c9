# The arguments are "pack CONF" on a member, and "unpack CONF SHARE" on the host that has joined. CONF is the path of
# cluster.conf. Standard output of the first is standard input of the second, which prints one warning a line.
set -e
export LC_ALL=C PATH="$PATH:/usr/sbin:/sbin"
cluster=$(dirname "$(realpath -s "$2")")
cd "$cluster/.."
cluster=${cluster##*/}
archive=$(mktemp)
trap 'rm -f "$archive"' EXIT

pack() {
	for d in "$cluster/alert.d" "$cluster/cman-notify.d" "$cluster/upgrade.d" systemd/system/vm-backup.service.d systemd/system/vm-backup.timer.d; do
		[ ! -e "$d" ] || set -- "$@" "$d"
	done
	systemctl -q is-enabled cmannotifyd 2>/dev/null && echo enabled || echo disabled
	[ $# = 0 ] || tar --transform "s,^$cluster/,cluster/,S" -cf "$archive" "$@"
	base64 "$archive"
}

# extract replaces no file. It refuses an unknown owner, whose number could belong to another user of this host.
extract() {
	here="--transform=s,^cluster/,$cluster/,S"
	files=$(tar -tvf "$archive")
	for owner in $(echo "$files" | awk '{ print $2 }' | sort -u); do
		{ getent passwd "${owner%/*}" && getent group "${owner#*/}"; } >/dev/null || { echo "it lacks the user or group $owner" >&2; exit 1; }
	done
	tar "$here" --skip-old-files -xpf "$archive"
	tar "$here" -df "$archive" 2>&1 | sed '/: Mod time differs$/d; s/: [^:]*$//' | uniq | while read -r file; do
		echo "it keeps its own $PWD/$file, which differs from that of the cluster"
	done
	tar "$here" --show-transformed-names --quoting-style=literal -tf "$archive" | while read -r file; do
		[ -e "$file" ] || echo "it lacks the target of the link $PWD/$file"
	done
	case $files in *" systemd/"*) systemctl daemon-reload ;; esac
}

unpack() {
	read -r notifier
	base64 -d >"$archive"
	[ ! -s "$archive" ] || extract
	[ "$notifier" != enabled ] || systemctl -q enable --now cmannotifyd
	[ ! -e "$cluster/alert.d/mail" ] || command -v mail >/dev/null || echo "it has no mail program; install bsd-mailx or s-nail, and a relay"
	[ -z "$1" ] || timeout 20 /usr/sbin/vm-backup --check "$1" 2>&1 || true
}

case $1 in
pack) pack ;;
unpack) unpack "$3" ;;
esac
