package setup

import (
	"os"
	"strings"
	"testing"

	"fangnetz/internal/host/fence"
)

// The stand-in for ipmitool answers as it does for an account whose limit is Operator.
func TestAskBMCWithAnOperatorAccount(t *testing.T) {
	f := &fence.Fencer{Path: t.TempDir()}
	const ipmitool = `#!/bin/sh
case "$*" in *"-L operator"*) exit 0 ;; esac
echo 'Set Session Privilege Level to ADMINISTRATOR failed: Unknown (0x80)
Error: Unable to establish IPMI v2 / RMCP+ session' >&2
exit 1
`
	if err := os.WriteFile(f.Path+"/ipmitool", []byte(ipmitool), 0o755); err != nil {
		t.Fatal(err)
	}
	n := Node{Name: "node1", Address: "192.0.2.1", User: "fence", Password: "secret", Cipher: "17"}
	if a := AskBMC(t.Context(), f, n); !a.LowPrivilege || a.Rejected || !strings.Contains(a.Diagnosis, "needs Operator") {
		t.Errorf("as administrator: %+v", a)
	}
	n.Privilege = "operator"
	if a := AskBMC(t.Context(), f, n); a.LowPrivilege || a.Diagnosis != "" {
		t.Errorf("as operator: %+v", a)
	}
}
