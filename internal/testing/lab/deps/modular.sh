#!/bin/bash
# Usage: modular.sh DIRECTORY
#
# Builds a file tree that gives a lab host what RHEL has: firewalld and libvirt's modular daemons.
# Debian does not package those daemons. Each is a small program that loads an installed driver,
# so only that program is compiled, from the source of the installed libvirt.
set -euo pipefail

root=$1 work=$1.work
. "$(dirname "$(readlink -f "$0")")/apt.sh"

private_apt_init deb-src "$(dpkg --print-architecture)"
private_apt source "libvirt=$(dpkg-query -W -f '${source:Version}' libvirt0)"
cd "$work"
# An installed firewalld could be started on the test machine itself, so it is only unpacked.
apt-get -qq -o APT::Sandbox::User=root download firewalld
dpkg-deb -x firewalld_*.deb "$root"

cd libvirt-*/
json=yajl
! grep -q "'json_c'" meson_options.txt || json=json_c
meson setup build --prefix=/usr --sysconfdir=/etc --localstatedir=/var -Drunstatedir=/run --buildtype=plain --auto-features=disabled \
	-D{driver_{remote,libvirtd,qemu,network,secrets},storage_dir,$json,sasl,polkit,libnl,libpcap}=enabled
cd build
targets() { ninja -t targets all | cut -d : -f 1 | grep -E "$1"; }
ninja $(targets '^src/(remote|admin|rpc|access)/[^/]*\.h$') src/admin/libvirt_admin_driver.a
for daemon in virt{qemu,storage,network,nwfilter,secret}d; do
	objects=$(targets "^src/$daemon\.p/.*\.o$")
	ninja $objects
	gcc -rdynamic -o "$root/usr/sbin/$daemon" $objects src/admin/libvirt_admin_driver.a \
		$(pkg-config --libs libvirt libvirt-qemu libvirt-lxc gio-2.0 libtirpc libsasl2)
done
