#!/bin/sh
# The start guard of Fangnetz; see cluster-vm(5). cmand rewrites or removes this file, according to
# start_guard in cluster.conf. libvirt waits for this script, so the usual cases do not run cmand.
dir=@DIR@
name=$1
mark=$dir/incoming/$name
export GUARD_STEP="$2"

# After a downgrade, cmand may not know this command. It then exits with 64.
ask() {
	[ -x @PROGRAM@ ] || return 0
	@COMMAND@ guard "$@" -- "$name" >&2 || [ $? = 64 ]
}

decide() {
	ask hook "$@"
	exit
}

uptime() {
	read -r now _ </proc/uptime
	now=${now%.*}
}

case $2 in
migrate)
	# libvirt next calls "prepare", which does not tell a migration from a start. An offline migration skips that step.
	[ -d "$dir/incoming" ] || mkdir -p "$dir/incoming"
	uptime
	echo "$now" >"$mark"
	;;
prepare)
	[ ! -e "$dir/starting/$name" ] || exit 0
	[ -e "$mark" ] || decide
	uptime
	read -r since <"$mark"
	# An offline migration leaves its mark, and then writes the definition.
	if [ $((now - ${since:-0})) -gt 120 ] || [ @ROOT@/etc/libvirt/qemu/"$name".xml -nt "$mark" ]; then
		rm -f "$mark"
		decide --incoming
	fi
	ask arrival || exit
	;;
started)
	[ -e "$mark" ] || exit 0
	rm -f "$mark"
	[ ! -e "$dir/starting/$name" ] || exit 0
	# The mark may come from a migration that failed before "prepare". Only now does libvirt show its job.
	grep -qs "async='migration in'" @ROOT@/run/libvirt/qemu/"$name".xml
	[ $? != 1 ] || decide --incoming
	;;
restore | release)
	[ ! -e "$mark" ] || rm -f "$mark"
	;;
esac
exit 0
