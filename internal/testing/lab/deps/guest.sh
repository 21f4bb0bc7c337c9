#!/bin/bash
# Usage: guest.sh KERNEL.deb DIRECTORY
#
# Builds the kernel, modules and initrd of the lab's guest in DIRECTORY. The initrd holds busybox,
# guest-init.sh and the modules named in that script's "for m in" lines.
set -euo pipefail

init=$(dirname "$0")/../guest-init.sh
out=$2
mkdir -p "$out"/modules "$out"/root/{bin,dev,proc,sys}
dpkg-deb -x "$1" "$out/package"
for module in $(sed -n 's/^\s*for m in \(.*\); do$/\1/p' "$init"); do
	# A module that is built into this kernel has no file.
	find "$out/package" \( -name "$module.ko" -o -name "$module.ko.xz" \) -exec cp {} "$out/modules" \;
done
find "$out/modules" -name '*.xz' -exec xz -d {} +
cp -r "$out/modules" "$out/root"
cp /bin/busybox "$out/root/bin/busybox"
install -m 755 "$init" "$out/root/init"
(cd "$out/root" && find . | cpio --quiet -o -H newc -R 0:0) | gzip -1 >"$out/initrd"
mv "$out"/package/boot/vmlinuz-* "$out/vmlinuz"
rm -rf "$out/package" "$out/root"
