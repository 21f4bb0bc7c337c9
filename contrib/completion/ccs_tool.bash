# Completion of ccs_tool(8) and ccs_config_validate(8) for bash(1). Where nothing is
# offered, files are.

_ccs_tool_names() { # what ls$1 lists, below its heading
	timeout 2 ccs_tool "ls$1" 2>/dev/null | awk 'below && NF { print $1 } /^(Node)?[Nn]ame |^IP$/ { below = 1 }'
}

_ccs_tool() {
	local current=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD-1]} word offers
	local command=${COMP_WORDS[1]}
	[[ $command == -verbose ]] && command=${COMP_WORDS[2]}
	if [[ ${COMP_WORDS[0]##*/} == ccs_config_validate ]]; then
		offers='-f -l -r -C -R -t -o -n -u -v -q -h -V'
		[[ $previous == -[flt] ]] && offers=
	elif [[ ${COMP_WORDS[0]##*/} == ccs_test ]]; then
		offers='connect disconnect get -h -V'
	elif [[ $command == "$current" ]]; then
		offers='check diff update history rollback genkey query create addnodeids lsnode addnode delnode lsvm addvm delvm
			lsfence addfence delfence lsfdomains addfdomain delfdomain lsservice addservice delservice lsscript addscript delscript
			lsip addip delip lsfs addfs delfs help -verbose -h -V'
	elif [[ $current == -* && $command == update ]]; then
		offers=--force
	elif [[ $current == -* ]]; then # those of its own usage
		offers=$(timeout 2 ccs_tool "$command" -h 2>&1 | sed -n 's/^ *\(-[a-zA-Z0-9]\)\( \(--[a-z_-]*\)\)\{0,1\} .*/\1 \3/p')
	else
		case $previous:$command in
		-c:* | -o:* | --configfile:* | --outputfile:*) offers= ;;
		-d:* | --domain:*) offers=$(_ccs_tool_names fdomains) ;;
		*:delfdomain) offers=$(_ccs_tool_names fdomains) ;;
		*:del*) offers=$(_ccs_tool_names "${command#del}") ;;
		*:rollback) offers=$(timeout 2 ccs_tool history 2>/dev/null | awk 'substr($0, 1, 7) ~ /^ *[0-9]+$/ { print $1 }') ;;
		*) offers= ;;
		esac
	fi
	COMPREPLY=()
	while read -r word; do # compgen -W would expand what a name holds
		[[ $word == "$current"* && -n $word ]] && COMPREPLY+=("$word")
	done < <(printf '%s\n' "$offers" | tr -s ' \t' '\n\n')
}

complete -o default -F _ccs_tool ccs_tool ccs_config_validate ccs_test
complete -W '-r -h -V' ccs_config_dump
