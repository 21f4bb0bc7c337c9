#!/bin/bash
# Usage: images.sh bookworm|trixie
#
# Builds the disks of the stock hosts of `make test-long` in /var/cache/fangnetz/RELEASE: three
# stock Debian hosts with libvirt, QEMU, corosync and fence agents, and a VM for them to run.
# The packages in their /var/cache/servers, /var/cache/multipath, /var/cache/pacemaker and /var/cache/backup are not installed.
# Needs root. Existing images are reused; remove the directory to get newer packages.
set -euo pipefail

release=$1
agents=fence-agents-ipmilan
[ "$release" != bookworm ] || agents=fence-agents
host=(
	systemd-sysv systemd-timesyncd dbus udev initramfs-tools linux-image-amd64 apparmor
	openssh-server ifupdown iputils-ping ca-certificates less man-db logrotate
	libvirt-daemon-system libvirt-clients netcat-openbsd qemu-system-x86 qemu-utils
	corosync "$agents" ipmitool open-iscsi libxml2-utils
	lvm2 lvm2-lockd dlm-controld gfs2-utils virtinst ifenslave bridge-utils
)
guest=/var/cache/fangnetz/guest # the lab's, from `make deps`
cache=/var/cache/fangnetz/$release
sources=$(cat "$0" "$guest/stamp" | sha256sum)
! grep -qsxF "$sources" "$cache/done" || exit 0

mkdir -p "$cache"
exec 9>"$cache/lock"
flock 9
! grep -qsxF "$sources" "$cache/done" || exit 0
find "$cache" -mindepth 1 -maxdepth 1 ! -name lock -exec rm -rf {} +
tree=$(mktemp -d "$cache/tree.XXXXXX")
trap 'rm -rf "$tree"' EXIT
chmod 755 "$tree"
mmdebstrap --mode=root --variant=important --include="$(IFS=,; echo "${host[*]}")" \
	--customize-hook='mkdir -p "$1/var/cache/servers/partial" "$1/var/cache/multipath/partial" "$1/var/cache/pacemaker/partial" "$1/var/cache/backup/partial"' \
	--customize-hook='APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get install -qyd -o Dir::Cache::archives="$1/var/cache/servers" postgresql resource-agents' \
	--customize-hook='APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get install -qyd -o Dir::Cache::archives="$1/var/cache/multipath" multipath-tools' \
	--customize-hook='APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get install -qyd -o Dir::Cache::archives="$1/var/cache/pacemaker" pacemaker pacemaker-cli-utils resource-agents sbd' \
	--customize-hook='APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get install -qyd -o Dir::Cache::archives="$1/var/cache/backup" postfix bsd-mailx virtnbdbackup' \
	--aptopt='APT::Install-Recommends "false"' --aptopt='Acquire::Languages "none"' "$release" "$tree"

# The lab's way in, as an administrator's key that the installer was given.
ssh-keygen -q -t ed25519 -N '' -C administrator -f "$cache/key"
install -D -m 600 "$cache/key.pub" "$tree/root/.ssh/authorized_keys"
chmod 700 "$tree/root/.ssh"
cp "$tree"/boot/vmlinuz-* "$cache/vmlinuz"
cp "$tree"/boot/initrd.img-*[0-9a-z] "$cache/initrd"
echo '/dev/vda / ext4 errors=remount-ro 0 1' >"$tree/etc/fstab"
echo GenerateName=yes >"$tree/etc/iscsi/initiatorname.iscsi"

for n in 1 2 3; do
	echo "host$n" >"$tree/etc/hostname"
	printf '127.0.0.1\tlocalhost\n127.0.1.1\thost%d.example.com\thost%d\n' $n $n >"$tree/etc/hosts"
	cat >"$tree/etc/network/interfaces" <<-END
		auto lo eth0 eth1
		iface lo inet loopback
		iface eth0 inet static
		    address 192.168.10.1$n/24
		iface eth1 inet static
		    address 192.168.20.1$n/24
	END
	od -An -N16 -tx1 /dev/urandom | tr -d ' \n' >"$tree/etc/machine-id"
	rm -f "$tree"/etc/ssh/ssh_host_*
	ssh-keygen -A -f "$tree" >/dev/null
	truncate -s 8G "$cache/host$n.img"
	mkfs.ext4 -q -d "$tree" "$cache/host$n.img"
done

# A machine's disk, with the lab's guest as its installed system.
disk=$tree/vm1.img
truncate -s 48M "$disk"
echo '2048,,0e,*' | sfdisk -q "$disk"
dd if=/usr/lib/syslinux/mbr/mbr.bin of="$disk" conv=notrunc status=none
part=$disk@@1M
mformat -i "$part" -T $((47 * 2048)) -h 64 -s 32 -H 2048 ::
mcopy -i "$part" "$guest/vmlinuz" "$guest/initrd" ::
printf 'default vm\nlabel vm\nkernel vmlinuz\ninitrd initrd\nappend console=ttyS0 quiet oops=panic panic=-1\n' |
	mcopy -i "$part" - ::syslinux.cfg
syslinux --offset $((1 << 20)) --install "$disk"
qemu-img convert -O qcow2 "$disk" "$cache/vm1.qcow2"
echo "$sources" >"$cache/done"
