#!/bin/busybox sh
# The lab's guest: counts on its serial line, ten times a second, until the
# power button is pressed. Its boot id tells one run from the next; a number
# that comes twice, or from two hosts at once, is a machine that ran twice.
export PATH=/bin
/bin/busybox --install -s /bin
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev

for m in virtio_ring virtio virtio_pci_legacy_dev virtio_pci_modern_dev virtio_pci virtio_blk button evdev; do
	insmod /modules/$m.ko
done

# Any event on the power button means: off. The keyboard is event0.
button=$(cd /sys/devices/LNXSYSTM:00/LNXPWRBN:00/input/input*/event* && basename "$PWD")
{
	dd if=/dev/input/"$button" of=/dev/null bs=24 count=1 2>/dev/null
	echo "power button" >/dev/console
	poweroff -f
} &

# Ballast, in MiB, from the kernel's command line: random memory that a
# migration has to carry and cannot compress.
for word in $(cat /proc/cmdline); do
	case $word in
	ballast=*)
		mkdir /ballast
		mount -t tmpfs -o size=100% ballast /ballast
		dd if=/dev/urandom of=/ballast/data bs=1M count=${word#ballast=} 2>/dev/null
		;;
	esac
done

# The second sector of its disk counts the guest's boots: the first may be a
# boot loader's.
if [ -e /dev/vda ]; then
	boots=$(dd if=/dev/vda bs=512 skip=1 count=1 2>/dev/null | tr -d '\000 ')
	boots=$((${boots:-0} + 1))
	printf '%-512s' $boots | dd of=/dev/vda bs=512 seek=1 count=1 conv=fsync 2>/dev/null
	echo "disk boots=$boots"
fi

# tpm COMMAND sends a TPM 2.0 command, given in hexadecimal, and prints the response.
tpm() {
	exec 4<>/dev/tpm0
	echo "$*" | tr -d ' ' | xxd -r -p >&4
	dd bs=4096 count=1 <&4 2>/dev/null
	exec 4<&-
}

# advance_state increments a number in the third sector, in a UEFI variable and in the TPM.
advance_state() {
	variable=/efivars/Lab-cfc8fc79-be2e-4ddc-97f0-9f98bfe298a0 # Linux does not make variables with this GUID immutable
	owner=40000001 index=01000001 no_password='00000009 40000009 0000 00 0000'
	disk=$(dd if=/dev/vda bs=512 skip=2 count=1 2>/dev/null | tr -dc 0-9)
	uefi=$(cat $variable 2>/dev/null | tr -dc 0-9)
	nv=$(tpm 8002 00000023 0000014e $owner $index $no_password 0008 0000 | tail -c +17 | tr -dc 0-9) # NV_Read
	next=$((${disk:-0} + 1))
	printf '%-512s' $next | dd of=/dev/vda bs=512 seek=2 count=1 conv=fsync 2>/dev/null
	printf '\007\000\000\000%-8s' $next >$variable
	tpm 8002 0000002d 0000012a $owner $no_password 0000 000e $index 000b 02020002 0000 0008 >/dev/null # NV_DefineSpace
	tpm 8002 0000002b 00000137 $owner $index $no_password 0008 "$(printf '%-8s' $next | xxd -p)" 0000 >/dev/null # NV_Write
	echo "state found disk=${disk:-0} uefi=${uefi:-0} tpm=${nv:-0}, wrote $next"
}

# A UEFI guest advances its state at each boot and at each key press, and does not count.
if [ -d /sys/firmware/efi ]; then
	for m in efivarfs; do
		insmod /modules/$m.ko
	done
	mkdir /efivars
	mount -t efivarfs efivarfs /efivars
	exec 5</dev/input/event0
	while advance_state; do
		until dd bs=24 count=1 <&5 2>/dev/null | xxd -p | grep -q '01001e0000000000$'; do :; done # KEY_A released
	done
fi

# With the QEMU guest agent in its initrd, the guest writes to a file system before each count.
journal=/dev/null
if [ -x /bin/qemu-ga ]; then
	for m in virtio_console crc16 crc32c_generic mbcache jbd2 ext4; do
		insmod /modules/$m.ko 2>/dev/null
	done
	mkdir -p /data /var/run
	mount -t ext4 /dev/vda /data && journal=/data/count
	until [ -e /dev/vport?p1 ]; do sleep 0.1; done
	qemu-ga --daemonize --path /dev/vport?p1
fi

# A read that times out sleeps without starting a process.
mkfifo /never
exec 3<>/never
boot=
until [ -n "$boot" ]; do # a guest migrated while it boots has been seen to read nothing
	boot=$(cat /proc/sys/kernel/random/boot_id)
done
seq=0
while :; do
	seq=$((seq + 1))
	echo $seq >$journal
	echo "boot=$boot seq=$seq"
	read -t 0.1 _ <&3
done
