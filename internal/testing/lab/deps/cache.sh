# Functions that keep the cache equal to what this checkout's scripts build, so that no test can
# depend on a file that another commit has left there. The caller sets $cache.

# cache_strays lists the entries of the cache that no script of this checkout creates.
cache_strays() {
	local entry
	for entry in "$cache"/*; do
		case ${entry##*/} in
		'*' | lock | apt.log | kernel.deb | host-kernel.deb | guest | host) ;; # deps.sh
		bookworm | trixie) ;;                                                 # images.sh
		libvirt | host-libvirt) ;;                                            # libvirtd's caches of QEMU's capabilities
		*) [ "$entry" = "${tmp:-}" ] || echo "$entry" ;;
		esac
	done
}

# cache_stamp DIRECTORY SOURCE... describes a build by its sources and the files that it contains.
cache_stamp() {
	cat "${@:2}" | sha256sum
	find "$1" ! -type d ! -name stamp -printf '%P %s\n' | LC_ALL=C sort
}

# cache_is_current NAME SOURCE... succeeds if $cache/NAME is an unchanged build of these sources.
cache_is_current() {
	[ -f "$cache/$1/stamp" ] && cache_stamp "$cache/$1" "${@:2}" | cmp -s - "$cache/$1/stamp"
}

# cache_install DIRECTORY NAME SOURCE... replaces all of $cache/NAME with a finished build.
cache_install() {
	cache_stamp "$1" "${@:3}" >"$1/stamp"
	rm -rf "${cache:?}/$2"
	mv "$1" "$cache/$2"
}
