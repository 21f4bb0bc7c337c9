# Completion of clusvcadm(8) for bash(1). Names that a shell would take apart are
# not offered.

_clusvcadm_services() { # full names; those of type service without it, too
	timeout 2 clustat -fx 2>/dev/null | sed -n 's/^ *<group name="\([[:alnum:]._:/@%+=,-]*\)".*/\1/p' | sed 's/^service:\(.*\)/&\n\1/'
}

_clusvcadm_members() { # those that are online
	timeout 2 clustat -fx 2>/dev/null | sed -n '/nodeid="0x00000000"/d;s/^ *<node name="\([[:alnum:]._:/@%+=,-]*\)" state="1".*/\1/p'
}

_clusvcadm() {
	# readline splits words at colons, and so the line itself is looked at
	local line=${COMP_LINE:0:COMP_POINT} words current name
	current=${line##*[[:space:]]}
	read -r -a words <<<"${line%"$current"}"
	COMPREPLY=()
	while read -r name; do # compgen -W would expand what a name holds
		if [[ $name == "$current"* && -n $name ]]; then
			case $current in
			*:*) name=${name#"${current%:*}:"} ;; # readline keeps what is before the colon
			esac
			COMPREPLY+=("$name")
		fi
	done < <(
		case ${words[-1]} in
		--dry-run) printf '%s\n' -c -d -e -M -R -r -s -U -Z --drain --force-off --maintenance --move-disk --pause --rebalance --reboot --reset --resume --undrain ;;
		--maintenance) printf '%s\n' on off ;;
		--reboot) printf '%s\n' all localhost && _clusvcadm_members ;;
		--*-timeout | --bandwidth | --disk | --to) ;;
		--drain | --undrain) _clusvcadm_members ;;
		-*M | --migrate | --abort | --console | --force-off | --hold | --move-disk | --pause | --reset | --resume | --sync) _clusvcadm_services | grep ^vm: ;;
		--disable | --enable | --freeze | --relocate | --restart | --shutdown | --start | --stop | --unfreeze) _clusvcadm_services ;;
		-*[mn]) _clusvcadm_members ;;
		-*[cdeRrsUZ]) _clusvcadm_services ;;
		*) printf '%s\n' -c -d -e -F -h -l -M -m -n -q -R -r -S -s -U -u -v -Z --abort --bandwidth --boot-timeout --cancel-reboot --console --disk --drain --dry-run --force --force-off --hold --hold-timeout --hook-timeout --if-needed --maintenance --move-disk --no-wait --pause --rebalance --reboot --reset --resume --stop-vms --sync --to --undrain --disable --enable --freeze --migrate --relocate --restart --shutdown --start --stop --unfreeze ;;
		esac
	)
}

complete -F _clusvcadm clusvcadm
