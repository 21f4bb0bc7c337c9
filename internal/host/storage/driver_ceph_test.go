package storage

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/domxml"
)

func TestCeph(t *testing.T) {
	const uuid = "0a1b2c3d-0000-4000-8000-00000000000f"
	const target = "storage server m1,m2:3300 (rbd pool vms/ns, client.kvm, secret " + uuid + ") "
	for _, tc := range []struct{ secret, output, want string }{
		{`usage="kvm"`, "error stat-ing vms/rbd_directory: (2) No such file or directory", "<nil>"},
		{`usage="kvm"`, "error opening pool vms: (2) No such file or directory", target + "has no such pool"},
		{`uuid="0A1B2C3D00004000800000000000000F"`, "failed to decode key 'KEY'", target + "refuses the VM's credentials"},
		{`usage="kvm"`, "KEY", "rados failed: exit status 1"},
	} {
		root := t.TempDir()
		script := fmt.Sprintf("#!/bin/sh\necho \"$*\" >%s/argv; echo \"%s\" >&2; exit 1\n", root, tc.output)
		d, err := domxml.Parse(`<domain><devices><disk type="network"><source protocol="rbd" name="vms/ns/a"><host name="m2" port="3300"/><host name="m1"/></source>
			<auth username="kvm"><secret type="ceph" ` + tc.secret + `/></auth></disk></devices></domain>`)
		err = errors.Join(err, os.MkdirAll(root+secretsDir, 0o700), os.MkdirAll(root+"/usr/bin", 0o700), os.WriteFile(root+CephProgram, []byte(script), 0o700),
			os.WriteFile(root+secretsDir+"/"+uuid+".xml", []byte("<secret><usage type='ceph'><name>kvm</name></usage></secret>"), 0o600))
		if err != nil {
			t.Fatal(err)
		}
		if _, ok := (cephDriver{}).locate(t.Context(), &Survey{Root: root}, d.Disks[0]); ok {
			t.Error("the driver takes a disk whose secret has no file")
		}
		if err := os.WriteFile(root+secretsDir+"/"+uuid+".base64", []byte("KEY"), 0o600); err != nil {
			t.Fatal(err)
		}
		s := &Survey{Root: root, Limit: time.Minute}
		if got := fmt.Sprint(s.Probe(t.Context(), s.Locate(t.Context(), d.Disks[0]).Targets[0])); got != tc.want {
			t.Errorf("after %q: %s; want %s", tc.output, got, tc.want)
		}
		argv, _ := os.ReadFile(root + "/argv")
		want := "--id=kvm --keyfile=" + secretsDir + "/" + uuid + ".base64 --mon_host=m1,m2:3300 --pool=vms --namespace=ns stat rbd_directory"
		if got := strings.TrimSpace(string(argv)); got != want {
			t.Errorf("rados %s; want %s", got, want)
		}
	}
}
