# Functions that download from the host's Debian mirrors without changing the host's packages or
# apt's lists. The caller sets $work to an empty directory.

# private_apt runs apt-get in $work, on a system that has nothing installed.
private_apt() {
	(cd "$work" && APT_CONFIG=$work/apt.conf apt-get -qq -y "$@" </dev/null)
}

# private_apt_init TYPE ARCHITECTURE [RELEASE] reads the package lists. TYPE is deb or deb-src.
# RELEASE is a codename, by default the host's.
private_apt_init() {
	mkdir -p "$work"/{lists,archives}/partial "$work/empty"
	touch "$work/status"
	apt-get indextargets --format "$1 [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] \$(REPO_URI) \$(RELEASE) main" \
		'Origin: Debian' 'Component: main' | sort -u >"$work/sources.list"
	[ $# -lt 3 ] || sed -Ei "s/ [a-z]+(-[a-z-]+)? main$/ $3\1 main/" "$work/sources.list"
	cat >"$work/apt.conf" <<-END
		APT { Architecture "$2"; Architectures { "$2"; }; Install-Recommends "false"; Sandbox::User "root"; };
		Acquire::Languages "none";
		Dir::Etc { SourceList "$work/sources.list"; SourceParts "$work/empty"; };
		Dir::State { Lists "$work/lists"; Status "$work/status"; Extended_States "$work/states"; };
		Dir::Cache "$work";
	END
	private_apt update --error-on=any
}
