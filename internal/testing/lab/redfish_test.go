package lab

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// redfishBMCs serves Redfish on the addresses of the hosts' BMCs, with one self-signed certificate.
type redfishBMCs struct {
	certificate string       // in PEM
	busy        atomic.Int32 // the number of power requests that are still to get a 503
	rejected    atomic.Int32 // counts the requests with a wrong password
}

func systemUUID(h *Host) string {
	return fmt.Sprintf("4c4c4544-0042-3510-8054-b7c04f4e32%02d", h.number)
}

func serveRedfish(t *testing.T, l *Lab) *redfishBMCs {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "BMC"}, NotAfter: time.Now().Add(24 * time.Hour), IsCA: true, BasicConstraintsValid: true}
	for _, h := range l.Hosts {
		template.IPAddresses = append(template.IPAddresses, net.ParseIP(h.PowerAddress()))
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must(t, err)
	b := &redfishBMCs{certificate: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))}
	for _, h := range l.Hosts {
		listener, err := tls.Listen("tcp", h.PowerAddress()+":443", &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}})
		must(t, err)
		server := &http.Server{Handler: b.service(h), ErrorLog: log.New(io.Discard, "", 0)}
		go server.Serve(listener)
		t.Cleanup(func() { server.Close() })
	}
	return b
}

// service has the resources that fence_redfish uses, and switches the same supply as the host's IPMI.
func (b *redfishBMCs) service(h *Host) http.HandlerFunc {
	const root, system, reset = "/redfish/v1", "/redfish/v1/Systems/1", "/redfish/v1/Systems/1/Actions/ComputerSystem.Reset"
	chassis := func(request string) string {
		e := h.lab.chassis(strings.Fields(h.Name + " 1 " + request))
		h.lab.record(e)
		return e.Answer
	}
	return func(w http.ResponseWriter, r *http.Request) {
		var body struct{ ResetType string }
		_ = json.NewDecoder(r.Body).Decode(&body) // a GET has none
		request := map[string]string{"On": "set power 1", "ForceOff": "set power 0"}[body.ResetType]
		switch user, password, _ := r.BasicAuth(); {
		case r.URL.Path == root:
			fmt.Fprintf(w, `{"Systems": {"@odata.id": "%s/Systems"}}`, root)
		case user != PowerUser || password != PowerPassword:
			b.rejected.Add(1)
			http.Error(w, "{}", http.StatusUnauthorized)
		case r.URL.Path == root+"/Systems":
			fmt.Fprintf(w, `{"Members": [{"@odata.id": %q}]}`, system)
		case r.URL.Path == system:
			state := map[string]string{"power:0": "Off", "power:1": "On"}[chassis("get power")]
			fmt.Fprintf(w, `{"UUID": %q, "PowerState": %q, "Actions": {"#ComputerSystem.Reset": {"target": %q}}}`, systemUUID(h), state, reset)
		case r.URL.Path == reset && b.busy.Load() > 0:
			b.busy.Add(-1)
			http.Error(w, "{}", http.StatusServiceUnavailable)
		case r.URL.Path == reset && r.Method == http.MethodPost && request != "":
			chassis(request)
			w.WriteHeader(http.StatusNoContent)
		default:
			http.NotFound(w, r)
		}
	}
}

// addFirmwareUUID gives a host the UUID that its Redfish service reports, until its next boot.
func addFirmwareUUID(t *testing.T, h *Host) {
	run(t, h, "sh", "-ec", `mkdir /run/sys; mount --bind /sys /run/sys; mount -t tmpfs class /sys/class; ln -s /run/sys/class/* /sys/class/
rm -f /sys/class/dmi; mkdir -p /sys/class/dmi/id; echo `+systemUUID(h)+` >/sys/class/dmi/id/product_uuid`)
}

// TestRedfish sets up three nodes with the real fence_redfish, and lets it fence a dead host and a hung one.
func TestRedfish(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 3, programs(t)...), "vm1")
	bmcs, host1, host2 := serveRedfish(t, p.Lab), p.host1, p.host2
	p.prepareSetup(t)
	removeInBandIPMI(t, p.Hosts...)
	line := "ccs --setup pair --redfish --witness none" + withBMCs(p.Hosts...)
	p.step(t, "set-up", func(t *testing.T) {
		wantFailure(t, host1, line+" -i", "nothing was changed", "its certificate cannot be verified", "add --ssl-insecure")
		wantFailure(t, host1, "echo wrong | "+line+" --ssl-insecure --password-file -", "rejects the user or the password")
		if n := bmcs.rejected.Load(); n != 3 {
			t.Errorf("three BMCs have rejected %d logins; want one each", n)
		}
		wantOutput(t, host1, line+" --ssl-insecure --dry-run", `ssl_insecure="1"`, "fence_check --prove tests that", "All checks have passed")
		for _, h := range p.Hosts {
			addFirmwareUUID(t, h)
			must(t, h.WriteFile("/etc/ssl/certs/ca-certificates.crt", bmcs.certificate, 0o644))
		}
		wantFailure(t, host1, swapBMCs(host1, host2, line)+" -i", "belongs to "+host2.ClusterName())
		wantOutput(t, host1, line, "whether the Redfish account may switch the power", "Cluster pair is running")
		run(t, host1, "ccs", "--addvm", "vm1", "autostart=0", "--activate")
		p.place(t, host2, p.guests...)
		awaitCheck(t, host1, `OK - .*; unproven that fencing`)
		shell(t, host1, "fence_check --all && ccs_tool check")
	})
	p.step(t, "a host that is off", func(t *testing.T) {
		cut := time.Now()
		must(t, host2.PowerOff())
		measured(t, "power cut to first write", cut, p.guests[0].awaitWrite(t, witnessDeadline, time.Now(), nil).at)
		p.awaitPowerOn(t, host2, cut)
	})
	p.step(t, "a hung host", func(t *testing.T) {
		p.place(t, host2, p.guests...)
		hung := time.Now()
		p.setPorts(t, false, true, host2)
		awaitCheck(t, host1, "its fence device reports it on")
		measured(t, "hang to first write", hung, p.guests[0].awaitWrite(t, witnessDeadline, time.Now(), nil).at)
		p.setPorts(t, true, true, host2)
		p.awaitPowerOn(t, host2, hung)
	})
	p.step(t, "a BMC that is busy once", func(t *testing.T) {
		p.place(t, host2, p.guests...)
		bmcs.busy.Store(1)
		hung := time.Now()
		p.setPorts(t, false, true, host2)
		awaitCheck(t, host1, "its fence device reports it on")
		measured(t, "hang to first write", hung, p.guests[0].awaitWrite(t, witnessDeadline, time.Now(), nil).at)
		if bmcs.busy.Load() > 0 || logged(t, host1, "cmand.log", "agent fence_watchdog result: success") > 0 {
			t.Error("the BMC has refused nothing, or the guest has waited for the watchdog")
		}
		p.setPorts(t, true, true, host2)
		p.awaitPowerOn(t, host2, hung)
	})
	p.step(t, "the real test", func(t *testing.T) {
		run(t, host1, "clusvcadm", "--force-off", "vm:vm1")
		must(t, host2.Enable(true))
		began := time.Now()
		run(t, host1, "fence_check", "--prove", host2.ClusterName())
		p.awaitPowerOn(t, host2, began)
		awaitCheck(t, host1, "right machine: "+host1.ClusterName()+", "+p.Hosts[2].ClusterName())
	})
}

// awaitPowerOn checks that the BMC, and not the watchdog, has fenced a host, and waits for its return.
func (p *witnessPair) awaitPowerOn(t *testing.T, h *Host, since time.Time) {
	t.Helper()
	eventually(t, time.Minute, "the BMC switches "+h.Name+" on", func() string {
		for _, e := range p.PowerEvents(since) {
			if e.Host == h.Name && e.Asked == "set power 1" && h.On() {
				return ""
			}
		}
		return "it has not"
	})
	if witnessed(t, p.host1)+logged(t, p.host1, "cmand.log", "agent fence_watchdog result: success") > 0 {
		t.Error("the cluster has waited for the watchdog")
	}
	p.bringUp(t, h)
	p.awaitWhole(t)
}
