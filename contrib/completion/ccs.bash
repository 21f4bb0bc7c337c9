# Completion of ccs(8) for bash(1). Where nothing is offered, files are.

_ccs_names() { # the first words of one of its lists, of the same file or host
	timeout 5 ccs "${where[@]}" "--$1" 2>/dev/null | sed -n 's/^\([^ :][^:]*\).*/\1/p'
}

_ccs_services() {
	timeout 5 ccs "${where[@]}" --lsservices 2>/dev/null | sed -n 's/^\(service\|    vm\): name=\([^,]*\).*/\2/p'
}

_ccs() {
	local current=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD-1]} word offers where=() i
	for ((i = 1; i < COMP_CWORD - 1; i++)); do
		case ${COMP_WORDS[i]} in
		-f | -h | --file | --host) where+=("${COMP_WORDS[i]}" "${COMP_WORDS[i+1]}") ;;
		esac
	done
	case $previous in
	-f | --file | --savecluster | --restorecluster | --password-file | --setup | --joinnode | --addbmc | --addmirror | --setmail | --bmc-user | --setwitness | --witness) offers= ;;
	--change) offers="rm $(_ccs_names lsnodes) $(_ccs_names lsfencedev) $(_ccs_services)" ;;
	-h | --host | --rmnode | --retirenode | --addalt | --rmalt | --lsfenceinst) offers=$(_ccs_names lsnodes) ;;
	--rmfencedev | --addfenceinst | --rmfenceinst | --addunfenceinst | --rmunfenceinst) offers=$(_ccs_names lsfencedev) ;;
	--rmfailoverdomain | --addfailoverdomainnode | --rmfailoverdomainnode) offers=$(_ccs_names listdomains) ;;
	--rmservice | --addsubservice | --rmsubservice | --rmvm | --releasevm | --prefer) offers=$(_ccs_services) ;;
	*)
		offers='-h -f -i -b -d -p --getconf --setconf --checkconf --status --stop --start --startall --stopall --lsnodes --lsservices --listdomains
			--addnode --rmnode --getversion --setversion --incversion --createcluster --addmethod --rmmethod --addfencedev
			--rmfencedev --addfenceinst --rmfenceinst --addunfenceinst --rmunfenceinst --addalt --rmalt --lsfencedev
			--lsfenceinst --lsfailoverdomain --addfailoverdomain --rmfailoverdomain --addfailoverdomainnode
			--rmfailoverdomainnode --addservice --rmservice --addsubservice --rmsubservice --addresource --rmresource
			--addaction --rmaction --addvm --rmvm --lsserviceopts --lsresourceopts --lsfenceopts --lsquorum --setquorumd
			--addheuristic --rmheuristic --lsmisc --settotem --setuidgid --rmuidgid --setrm --setcman --setdlm --setfencedaemon
			--setlogging --addlogging --rmlogging --setmulticast --setaltmulticast --exp --exprm --getschema --sync --help
			--host --usealt --file --ignore --password --activate --backup --debug --nodeid --votes --noenable --nodisable
			--nounfence --releasevm --retirenode --savecluster --restorecluster --setup --joinnode --change
			--bmc-user --password-file --dry-run --setwitness --witness --addbmc --addmirror --prefer --setmail --no-bmc --redfish --ssl-insecure --second-link'
		[[ $current == -* ]] || offers=$(_ccs_names lsnodes) ;;
	esac
	COMPREPLY=()
	while read -r word; do # compgen -W would expand what a name holds
		[[ $word == "$current"* && -n $word ]] && COMPREPLY+=("$word")
	done < <(printf '%s\n' "$offers" | tr -s ' \t' '\n\n')
}

complete -o default -F _ccs ccs
complete -o default -W '-f -i -w -h' ccs_sync
