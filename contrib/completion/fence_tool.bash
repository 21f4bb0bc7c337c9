# Completion of fence_tool(8), fence_node(8), fence_check(8) and group_tool(8) for bash(1).

_fence_tool() {
	local current=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD-1]} word offers
	case ${COMP_WORDS[0]##*/} in
	fence_node)
		case $previous in
		-e) offers='0 1' ;;
		-m) offers='1 2' ;;
		*)
			offers=$(timeout 2 cman_tool nodes -F name 2>/dev/null)
			[[ $current == -* ]] && offers='-U -S -m -e -v -h -V' ;;
		esac ;;
	fence_check) offers='-d -e -f -v --all --json --prove -h -V' ;;
	group_tool) offers='ls dump -n -h -V' ;;
	*)
		offers='ls join leave dump -h -V'
		case $previous in
		-t | -q | -m | -w) offers='10 60 -1' ;;
		*)
			for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
				case $word in
				ls) offers=' -n' ;;
				join) offers=' -t -q -m -w' ;;
				leave | dump) offers= ;;
				esac
			done ;;
		esac ;;
	esac
	COMPREPLY=()
	while read -r word; do # compgen -W would expand what a name holds
		[[ $word == "$current"* && -n $word ]] && COMPREPLY+=("$word")
	done < <(printf '%s\n' "$offers" | tr -s ' ' '\n')
}

complete -F _fence_tool fence_tool fence_node fence_check group_tool
