package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
)

// maxDenials is the maximum number of denials reported per VM or program.
const maxDenials = 3

var (
	denied    = regexp.MustCompile(`apparmor="DENIED"|avc:\s+denied`)
	attribute = regexp.MustCompile(`\b(operation|profile|name|scontext|tcontext|tclass|comm|path)=("[^"]*"|\S+)`)
	// clusterType matches the SELinux contexts of cmand, of the cluster daemons that it starts, and of their files.
	clusterType = regexp.MustCompile(`:(cluster|dlm_controld|fenced|qdiskd|lvmlockd|sanlock|drbd)_(\w+_)?t(:|$)`)
	// clusterName matches the names and paths of Fangnetz's programs and files, which may have lost their labels.
	clusterName = regexp.MustCompile(`(^|/)(cmand|corosync|clustat|clusvcadm|ccs|(ccs|cman)_tool|cmannotifyd|luci|fence_\w+|fence-peer|fangnetz)\b`)
)

// denialLog returns the recent kernel log and audit records, going back about a day. Both are needed, because
// denials do not appear in the kernel log while auditd runs.
func denialLog(ctx context.Context, h *host) (string, error) {
	log := []string{"dmesg"}
	if h.exists("/run/systemd/system") {
		log = []string{"journalctl", "-k", "-b", "--since", "-24h", "--no-pager", "-o", "cat"}
	}
	kernel, err := h.Run(ctx, log...)
	if errors.Is(err, exec.ErrNotFound) {
		return "", fmt.Errorf("%s is not installed", log[0])
	}
	// The error is ignored, because ausearch fails if no record matches.
	audit, _ := h.Run(ctx, "ausearch", "--input-logs", "--raw", "-m", "avc,user_avc", "-ts", "yesterday")
	return kernel + "\n" + audit, err
}

// denials reports what AppArmor or SELinux has denied to managed VMs, migrations, the cluster's programs and
// their callers.
func denials(ctx context.Context, h *host, out *notes) error {
	vms := h.vms()
	if len(vms) == 0 && !h.exists("/sys/fs/selinux/enforce") {
		return nil
	}
	text, err := denialLog(ctx, h)
	if err != nil {
		return err
	}
	told := map[string]int{}
	for line := range strings.Lines(text) {
		if !denied.MatchString(line) || strings.Contains(line, "permissive=1") {
			continue
		}
		outputs := map[string]string{}
		for _, m := range attribute.FindAllStringSubmatch(line, -1) {
			outputs[m[1]] = strings.Trim(m[2], `"`)
		}
		who := victim(outputs, vms)
		if who == "" || told[who] == maxDenials {
			continue
		}
		told[who]++
		if outputs["operation"] != "" {
			out.warn("journalctl -k -g "+outputs["profile"], "AppArmor denied %s the operation %s on %s", who, outputs["operation"], outputs["name"])
		} else {
			out.warn("ausearch -m avc -ts yesterday", "SELinux denied %s (%s) access to %s", who, outputs["scontext"], outputs["tcontext"])
		}
	}
	return nil
}

// victim returns the managed VM or cluster program that a denial affects, or "". libvirt names a VM's
// AppArmor profile after the VM's UUID. SELinux types do not distinguish VMs.
func victim(outputs map[string]string, vms []vm) string {
	for _, m := range vms {
		if m.domain.UUID != "" && strings.HasSuffix(outputs["profile"], "libvirt-"+m.domain.UUID) {
			return m.FullName()
		}
	}
	domain, onSocket := outputs["scontext"], outputs["tclass"] == "unix_stream_socket" || outputs["tclass"] == "sock_file"
	hasClusterType := clusterType.MatchString(domain) || clusterType.MatchString(outputs["tcontext"])
	onClusterFile := domain != "" && clusterName.MatchString(cmp.Or(outputs["path"], outputs["name"]))
	switch {
	case strings.Contains(domain, ":svirt"):
		return "a VM"
	case clusterName.MatchString(outputs["comm"]):
		return outputs["comm"]
	case onSocket && strings.Contains(domain, ":sshd"):
		return "sshd"
	case onSocket && strings.Contains(domain, ":virt"):
		return "libvirt"
	case hasClusterType || onClusterFile:
		return cmp.Or(outputs["comm"], "a program")
	}
	return ""
}
