#!/bin/bash
# Usage: host-kernel.sh KERNEL.deb DIRECTORY
#
# Builds the kernel, modules and initrd of the lab's QEMU hosts in DIRECTORY.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin

boot_modules='virtio_pci virtio_rng virtio_net virtio_scsi sd_mod 9pnet_virtio 9p dm_mod'
other_modules='configfs dlm drbd gfs2 crc32c_generic dm_mirror dm_snapshot dm_thin_pool ext4 loop bridge bonding tun softdog i6300esb sctp nfsd nfsv3 nfsv4 iscsi_tcp'

out=$2
full=$out/package
mkdir -p "$out"/initramfs/{bin,root}
dpkg-deb -x "$1" "$full"
[ -e "$full/lib" ] || ln -s usr/lib "$full/lib"
version=$(ls "$full/lib/modules")

# QEMU boots the ELF image directly, which spares the emulated CPU the decompression. The
# offsets are those of the x86 boot protocol: setup_sects, payload_offset and payload_length.
image=$full/boot/vmlinuz-$version
field() { od -An -tu"$2" -j"$1" -N"$2" "$image"; }
dd if="$image" of="$full/payload" bs=1M iflag=skip_bytes,count_bytes status=none \
	skip=$((($(field 497 1) + 1) * 512 + $(field 584 4))) count=$(($(field 588 4) - 4))
xz -dc <"$full/payload" >"$out/vmlinux" 2>/dev/null || zstd -dc <"$full/payload" >"$out/vmlinux"

# files ROOT MODULE... lists the modules' files and their dependencies in loading order.
files() { modprobe -d "$1" -S "$version" -a --show-depends "${@:2}" | awk '$1 == "insmod" && !seen[$2]++ { print $2 }'; }

depmod -b "$full" "$version"
modules=$out/lib/modules/$version
mkdir -p "$modules/kernel"
cp $(files "$full" $boot_modules $other_modules) "$modules/kernel"
cp "$full/lib/modules/$version"/modules.{order,builtin,builtin.modinfo} "$modules"
find "$modules" -name '*.xz' -exec xz -d {} +
# Without type information and signature, a module loads much faster under emulation.
find "$modules" -name '*.ko' -exec objcopy --remove-section .BTF {} \;
depmod -b "$out" "$version"

cp /bin/busybox "$out/initramfs/bin"
{
	echo '#!/bin/busybox sh'
	for file in $(files "$out" $boot_modules); do
		cp "$file" "$out/initramfs"
		echo "busybox insmod /${file##*/}"
	done
	echo 'busybox mount -t 9p -o trans=virtio,cache=loose,msize=512000,noxattr root /root'
	echo 'exec busybox switch_root /root /etc/rc.init'
} >"$out/initramfs/init"
chmod 755 "$out/initramfs/init"
(cd "$out/initramfs" && find . | cpio --quiet -o -H newc -R 0:0) >"$out/initrd"
rm -rf "$full" "$out/initramfs"
