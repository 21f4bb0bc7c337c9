package fence

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/proc"
	"fangnetz/internal/sys/wait"
)

// ipmiTime limits one run of ipmitool.
const ipmiTime = 15 * time.Second

// HostIdentity reads the identity of this host from its firmware, and in-band from its BMC.
func (f *Fencer) HostIdentity(ctx context.Context) cluster.Identity {
	guid, _ := f.ipmitool(ctx, "", getGUID) // many hosts have no in-band interface
	id := f.withLAN(ctx, guid, nil, "")
	uuid, _ := wait.Call(ctx, func(context.Context) ([]byte, error) { return os.ReadFile("/sys/class/dmi/id/product_uuid") })
	id.UUID = parseGUID(string(uuid))
	return id
}

// BMCIdentity asks a BMC over the network for its identity. If the agent uses neither plain IPMI nor Redfish, the
// identity is only the configured address. The error says why the login has failed.
func (f *Fencer) BMCIdentity(ctx context.Context, d conf.FenceDevice) (cluster.Identity, error) {
	return f.askBMC(ctx, d, true)
}

// checkLogin returns an error if the BMC of a device rejects its password. The agent's output does not tell that.
func (f *Fencer) checkLogin(ctx context.Context, d conf.FenceDevice) error {
	if _, err := f.askBMC(ctx, d, false); errors.Is(err, ErrRejected) {
		return err
	}
	return nil
}

// onlyAddress returns the IP address of a BMC. It returns "" if its name has none, or several that the agent may use.
func onlyAddress(ctx context.Context, host string) string {
	if all, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host); len(all) == 1 {
		return all[0].Unmap().String()
	}
	return ""
}

// askBMC is BMCIdentity. Without `identify`, it only logs in.
func (f *Fencer) askBMC(ctx context.Context, d conf.FenceDevice, identify bool) (cluster.Identity, error) {
	l := line{agent: d.Agent, attrs: d.Attrs}
	get := l.get
	address := get("ip", "ipaddr")
	if sharedByBlades := get("target", "plug", "port") != ""; sharedByBlades && identify || address == "" {
		return cluster.Identity{}, nil
	}
	var configured cluster.Identity
	ctx, cancel := context.WithTimeout(ctx, 2*ipmiTime)
	defer cancel()
	if identify && get("ipport") == "" { // a port may be forwarded to any BMC
		configured.Address = onlyAddress(ctx, address)
	}
	if l.name() == "fence_redfish" && f.Redfish != nil {
		err := f.logIn(ctx, d, func(password string) error {
			uuid, err := f.Redfish(ctx, l.redfishLogin(password, identify))
			configured.UUID = parseGUID(uuid)
			return err
		})
		return configured, err
	}
	if !conf.UsesIPMI(d.Agent) || get("hexadecimal_kg") != "" {
		return configured, nil
	}
	args := []string{"-I", "lan", "-H", address, "-E", "-v", "-N", "1", "-R", "2"}
	plusByDefault := l.name() != "fence_ipmilan"
	if plus := get("lanplus"); conf.IsYes(plus) || plusByDefault && !conf.IsNo(plus) {
		args[1] = "lanplus"
	}
	for _, o := range [][]string{{"-p", "ipport"}, {"-U", "username", "login"}, {"-C", "cipher"}, {"-L", "privlvl"}, {"-A", "auth"}} {
		if value := get(o[1:]...); value != "" {
			args = append(args, o[0], value)
		}
	}
	var id cluster.Identity
	err := f.logIn(ctx, d, func(password string) error {
		guid, complaint := f.ipmitool(ctx, password, slices.Concat(args, getGUID))
		err := loginFailure(complaint)
		if err == nil && identify {
			id = f.withLAN(ctx, guid, args, password)
		}
		return err
	})
	return id, err
}

// logIn calls `session` with the password of a device, unless that could lock the account.
func (f *Fencer) logIn(ctx context.Context, d conf.FenceDevice, session func(password string) error) error {
	get := line{attrs: d.Attrs}.get
	password := get("password", "passwd")
	if len(password) > 1 && password[0] == '"' && strings.HasSuffix(password, `"`) { // the agent removes these quotes
		password = password[1 : len(password)-1]
	}
	if script := get("password_script", "passwd_script"); script != "" {
		out := proc.Head(4 << 10)
		if f.execute(ctx, "/bin/sh", []string{"-c", script}, "", nil, out) != nil {
			return errors.New("its password script fails")
		}
		password = strings.TrimSpace(out.Raw())
	}
	defer f.turn(ctx, d.Name)()
	key := sha256.Sum256(fmt.Appendf(nil, "%q", []string{get("ip", "ipaddr"), get("ipport"), get("username", "login"), password}))
	return f.Logins.attempt(ctx, hex.EncodeToString(key[:8]), func() error { return session(password) })
}

// getGUID is the raw form of Get System GUID, because the releases of ipmitool print a GUID differently.
var getGUID = []string{"raw", "0x06", "0x37"}

// withLAN returns the identity of the BMC that has given this answer to getGUID.
func (f *Fencer) withLAN(ctx context.Context, guid string, args []string, password string) cluster.Identity {
	lan, _ := f.ipmitool(ctx, password, append(args, "lan", "print")) // some BMCs fail after the lines that matter
	id := parseLAN(lan)
	id.GUID = parseGUID(guid)
	return id
}

// ipmitool returns the program's output, and its standard error if it has failed. Both may contain secrets.
func (f *Fencer) ipmitool(ctx context.Context, password string, args []string) (output, complaint string) {
	program, err := find("ipmitool", f.searchPath())
	if err != nil {
		return "", ""
	}
	ctx, cancel := context.WithTimeout(ctx, ipmiTime)
	defer cancel()
	cmd, stdout, stderr := exec.Command(program, args...), proc.Head(16<<10), proc.Head(16<<10)
	cmd.Stdout, cmd.Stderr, cmd.Env = stdout, stderr, append(os.Environ(), "IPMITOOL_PASSWORD="+password)
	if proc.Run(ctx, cmd) != nil {
		complaint = stderr.String()
	}
	return stdout.String(), complaint
}

// loginFailure translates the messages of ipmitool -v. It returns nil unless the session has failed.
func loginFailure(complaint string) error {
	has := func(text string) bool { return strings.Contains(strings.ToLower(complaint), text) }
	switch {
	case !has("unable to establish"):
		return nil
	case has("hmac is invalid"), has("activate session command failed"):
		return rejection("the BMC rejects the password")
	case has("unauthorized name"), has("invalid user name"):
		return rejection("the BMC does not know the user")
	case has("algorithm"), has("no matching cipher"):
		return ErrCipher
	case has("privilege level"), has("unauthorized role"):
		return ErrPrivilege
	}
	return errors.New("the BMC opens no session; check its address, and that IPMI over LAN is on")
}

// ErrCipher means that a BMC needs another cipher suite.
var ErrCipher = errors.New("the BMC rejects the cipher suite")

// ErrPrivilege means that the user's privilege level is below the requested one, which is Administrator by default.
var ErrPrivilege = errors.New("the user lacks the privilege level on the BMC")

// parseGUID returns the 16 bytes in a text in hexadecimal, or "" if there are none or they are a vendor's placeholder.
func parseGUID(text string) string {
	guid, err := hex.DecodeString(strings.ReplaceAll(strings.Join(strings.Fields(text), ""), "-", ""))
	// The placeholders are all zeros, all ones, and 03000200-0400-0500-0006-000700080009 in any byte order.
	if err != nil || len(guid) != 16 || slices.Max(guid) <= 9 || slices.Min(guid) == 0xff {
		return ""
	}
	return hex.EncodeToString(guid)
}

// parseLAN reads the output of ipmitool lan print.
func parseLAN(text string) (id cluster.Identity) {
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(line, ":")
		switch value = strings.TrimSpace(value); strings.TrimSpace(key) {
		case "IP Address":
			if a, err := netip.ParseAddr(value); err == nil && a.IsGlobalUnicast() {
				id.Address = a.String()
			}
		case "MAC Address":
			if mac, err := net.ParseMAC(value); err == nil && slices.Min(mac) != slices.Max(mac) {
				id.MAC = mac.String()
			}
		}
	}
	return id
}
