package resource

import (
	"os"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// However a file system has left the mount table, a stop succeeds only when its device is free.
func TestStopNeedsTheDevice(t *testing.T) {
	withDisks(t)
	if !separate(t, "-nmpf", "mount -t tmpfs none /mnt; mkdir /mnt/other; mount --make-rshared /; export NOTES=/mnt/notes") {
		return
	}
	const ready = ` sleep 300 >/dev/null 2>&1 & until [ $(cat /proc/$!/comm) = sleep ]; do :; done; `
	plain := []string{"device", os.Getenv("DISK"), "mountpoint", "/mnt/data", "fstype", "ext4"}
	for _, c := range []struct{ name, hold, holder, survivors string }{
		{"a sandbox", "unshare -m --propagation slave" + ready, "", "1"},
		{"a private copy", "unshare -m" + ready, "/mnt/data in the mount namespace of sleep", "1"},
		{"a container's volume", `unshare -m sh -c 'mount --bind /mnt/data /mnt/other; exec "$@"' sh` + ready, "/mnt/other in the mount namespace", "0"},
		{"a bind mount", "mount --bind /mnt/data /mnt/other", "the mount on /mnt/other", "0"},
		{"a sandbox with a copy of a bind mount", "mount --bind /mnt/data /mnt/other; unshare -m --propagation slave" + ready, "the mount on /mnt/other", "1"},
		{"a lazy unmount", "env -C /mnt/data" + ready + "umount -l /mnt/data", "used by sleep (process", "0"},
	} {
		wants(t, "start before "+c.name, act(t, "start", 0, "fs", plain...), "")
		shell(t, c.hold)
		wants(t, "stop with "+c.name, act(t, "stop", 0, "fs", plain...), c.holder)
		if c.holder != "" {
			wants(t, "start with "+c.name, act(t, "start", 0, "fs", plain...), "already in use")
			restart := Call{Resource: "fs:x", Type: "fs", Action: "start", Limit: time.Minute, Attrs: pairs(append(plain, "force_fsck", "1")...)}
			inPlace := cluster.WithOrders(t.Context(), cluster.Orders{InPlace: true})
			wants(t, "restart in place with "+c.name, Program{StateDir: os.Getenv("NOTES")}.Run(inPlace, restart), "")
			wants(t, "status with "+c.name, act(t, "status", 20, "fs", plain...), "")
			shell(t, "umount /mnt/data")
		}
		wants(t, "forced stop with "+c.name, act(t, "stop", 0, "fs", append(plain, "force_unmount", "1")...), "")
		wants(t, "the device after "+c.name, openExclusively(os.Getenv("DISK")), "")
		shell(t, `[ $(pkill -c -r S,R -x sleep) = $1 ]`, c.survivors)
	}
	wants(t, "start before a socket", act(t, "start", 0, "fs", plain...), "")
	shell(t, `perl -MIO::Socket::UNIX -e '$s = IO::Socket::UNIX->new(Local => "/mnt/data/s", Listen => 1); sleep 300 unless fork' >/dev/null 2>&1`)
	wants(t, "forced stop with a socket", act(t, "stop", 0, "fs", append(plain, "force_unmount", "1")...), "")
	// On this node, the name may belong to another disk.
	shell(t, `mount $DISK /mnt/other`)
	wants(t, "stop of what was never started", act(t, "stop", 0, "fs", append(plain, "force_unmount", "1")...), "")
	shell(t, `umount /mnt/other`)
}

// A guest may still be migrating when its host shuts down, whatever its emulator is called.
func TestShutdownSparesGuests(t *testing.T) {
	withDisks(t)
	if !separate(t, "-nmpf", `mount -t tmpfs none /mnt; mount -t tmpfs none /run; mkdir -p /run/systemd/system /mnt/bin; cp /bin/sleep /mnt/bin/kvm
		printf '#!/bin/sh\necho stopping' >/mnt/bin/systemctl; chmod +x /mnt/bin/systemctl; mount --bind /mnt/bin /usr/local/sbin
		export NOTES=/mnt/notes PATH=/usr/local/sbin:$PATH`) {
		return
	}
	fs := []string{"device", os.Getenv("DISK"), "mountpoint", "/mnt/data", "fstype", "ext4"}
	wants(t, "start", act(t, "start", 0, "fs", fs...), "")
	shell(t, `for p in kvm sleep; do env -C /mnt/data $p 300 >/dev/null 2>&1 & until [ $(cat /proc/$!/comm) = $p ]; do :; done; done`)
	stop := Call{Resource: "fs:x", Type: "fs", Action: "stop", Hard: true, Limit: 3 * time.Second, Attrs: pairs(fs...)}
	if (Program{StateDir: os.Getenv("NOTES")}).Run(t.Context(), stop) == nil {
		t.Error("the stop has succeeded beside a guest")
	}
	shell(t, `pgrep -r S,R -x kvm; if pgrep -r S,R -x sleep; then exit 1; fi`)
}

func pairs(words ...string) (attrs []conf.Attr) {
	for i := 0; i < len(words); i += 2 {
		attrs = append(attrs, conf.Attr{Key: words[i], Value: words[i+1]})
	}
	return attrs
}

// The real OCF agents find nothing on the lost disk. Only the resource's own server must end.
func TestStopWithoutTheDisk(t *testing.T) {
	if !apart(t, "mount -t tmpfs none /run; export NOTES=/run/notes") {
		return
	}
	const spawn = `bash -c 'exec -a "$0" sleep 300' "$1" >/dev/null 2>&1 & until [ $(cat /proc/$!/comm) = sleep ]; do :; done`
	shell(t, spawn, "/usr/sbin/named -c /lost/conf2")
	for typ, server := range map[string]string{"named": "/usr/sbin/named -u bind -c /lost/conf", "openldap": "/usr/sbin/slapd -u openldap -f /lost/conf",
		"postgres-8": "/usr/bin/postgres -D /lost -c config_file=/lost/conf", "mysql": "mariadbd --pid-file=/run/cluster/mysql/mysql:x.pid", "orainstance": ""} {
		if server != "" {
			shell(t, spawn, server)
		}
		stop := Call{Resource: typ + ":x", Type: typ, Action: "stop", Started: true, Limit: time.Minute, Attrs: pairs("name", "x", "config_file", "/lost/conf", "home", "/lost")}
		wants(t, typ, Program{}.Run(t.Context(), stop), "")
		shell(t, `[ $(pgrep -c -r S,R -x sleep) = 1 ]`)
	}
	shell(t, `printf '#!/bin/sh\necho "$0 $1" >/run/called' >/run/script; chmod +x /run/script`)
	wants(t, "start of a script", act(t, "start", 0, "script", "file", "/run/script"), "")
	shell(t, "rm /run/script")
	wants(t, "stop of a lost script", act(t, "stop", 0, "script", "file", "/run/script"), "")
	shell(t, `grep -x '/run/script stop' /run/called`)
}

func TestOnlyNFSClientsOfTheDeviceExpire(t *testing.T) {
	if !apart(t, `mount -t tmpfs none /proc/fs; mkdir -p /proc/fs/nfsd/clients; (cd /proc/fs/nfsd/clients; mkdir only both idle; touch idle/states
		echo '- 0x01: { type: open, superblock: "fe:00:12" }' | tee only/states >both/states; echo '- 0x02: { type: lock, superblock: "fe:01:12" }' >>both/states)`) {
		return
	}
	expireNFSClients("254:0")
	shell(t, `cd /proc/fs/nfsd/clients; [ "$(grep -l expire */ctl)" = only/ctl ]`)
}
