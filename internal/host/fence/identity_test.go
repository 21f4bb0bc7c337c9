package fence

import (
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

func TestIdentityParsers(t *testing.T) {
	rng := rand.NewChaCha8([32]byte{1})
	for range 500 {
		b := make([]byte, 16)
		rng.Read(b)
		raw := fmt.Sprintf(" % x\n", b)
		if got := parseGUID(raw); got != hex.EncodeToString(b) || parseGUID(raw[:b[0]%48]) != "" || parseGUID(string(b)) != "" {
			t.Fatalf("parseGUID(%q) = %q, or a part of it is accepted", raw, got)
		}
		want := cluster.Identity{MAC: net.HardwareAddr(b[:6]).String(), Address: net.IPv4(10, b[6], b[7], b[8]).String()}
		text := fmt.Sprintf("%s\nIP Address Source : Static\nIP Address   : %s\nMAC Address  : %s\nDefault Gateway MAC : 00:11:22:33:44:55\n", b, want.Address, want.MAC)
		if got := parseLAN(text); got != want {
			t.Fatalf("parseLAN(%q) = %+v", text, got)
		}
	}
	for _, text := range []string{strings.Repeat("00", 16), strings.Repeat("FF", 16), "03000200-0400-0500-0006-000700080009", "IP Address : 0.0.0.0\nMAC Address : 00:00:00:00:00:00"} {
		if parseGUID(text) != "" || parseLAN(text) != (cluster.Identity{}) {
			t.Errorf("the placeholder %q is accepted", text)
		}
	}
}

func TestBMCPasswordIsNoArgument(t *testing.T) {
	f := &Fencer{Path: t.TempDir()}
	const script = "#!/bin/sh\ncase \"$*\" in *hush*) exit 1;; esac\n[ \"$IPMITOOL_PASSWORD\" = hush ] && echo 'IP Address : 192.0.2.9'\n"
	if err := os.WriteFile(f.Path+"/ipmitool", []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, secret := range []conf.Attr{{Key: "passwd", Value: "hush"}, {Key: "password_script", Value: "echo hush"}} {
		id, err := f.BMCIdentity(t.Context(), conf.FenceDevice{Agent: "fence_idrac", Attrs: []conf.Attr{{Key: "ip", Value: "192.0.2.1"}, secret}})
		if id.Address != "192.0.2.9" || err != nil {
			t.Errorf("%s: %+v, %v", secret.Key, id, err)
		}
	}
}

func TestRejectedPasswordIsSentOnce(t *testing.T) {
	f := &Fencer{Path: t.TempDir()}
	logIn := "echo >>" + f.Path + "/logins; echo 'RAKP 2 HMAC is invalid. Unable to establish session' >&2; exit 1\n"
	for name, script := range map[string]string{"ipmitool": logIn, "fence_ipmilan": "/bin/grep -q status || exit 1; " + logIn} {
		if err := os.WriteFile(f.Path+"/"+name, []byte("#!/bin/sh\n"+script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	bmc := conf.FenceDevice{Name: "bmc", Agent: "fence_ipmilan", Attrs: []conf.Attr{{Key: "ip", Value: "192.0.2.1"}, {Key: "password", Value: "typo"}}}
	c := &conf.Config{FenceDevices: []conf.FenceDevice{bmc}, Nodes: []conf.Node{{ID: 1, Name: "node1", Fence: []conf.FenceMethod{{Name: "m", Devices: []conf.Device{{Name: "bmc"}}}}}}}
	for range 3 {
		states, _ := f.Status(Periodic(t.Context()), c, 1, 0)
		if _, err := f.BMCIdentity(Periodic(t.Context()), bmc); !errors.Is(err, ErrRejected) || !strings.Contains(states[0].Error, "rejects the password") {
			t.Errorf("BMCIdentity = %v, Status = %+v", err, states)
		}
	}
	if logins, _ := os.ReadFile(f.Path + "/logins"); len(logins) != 1 {
		t.Errorf("%d logins; want 1", len(logins))
	}
}
