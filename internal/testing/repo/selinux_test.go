package repo

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// basePolicy is the least that secilc accepts. It grants nothing to the types that a test adds.
const basePolicy = `(class file (getattr open read write append ioctl map execute execute_no_trans create unlink))
(class dir (getattr open read search create write add_name remove_name)) (class lnk_file (read getattr))
(class sock_file (getattr write)) (class fifo_file (getattr read write ioctl)) (class unix_stream_socket (connectto))
(class fd (use)) (class process (transition dyntransition signal sigkill sigchld))
(classorder (file dir lnk_file sock_file fifo_file unix_stream_socket fd process))
(sensitivity s0) (sensitivityorder (s0)) (user system_u) (role object_r) (userrole system_u object_r)
(userlevel system_u (s0)) (userrange system_u ((s0) (s0))) (type kernel_t) (roletype object_r kernel_t) (allow kernel_t self (fd (use)))
(sid kernel) (sidorder (kernel)) (sidcontext kernel (system_u object_r kernel_t ((s0) (s0))))
`

const (
	baseTypes = "cluster cluster_exec cluster_var_run cluster_var_lib cluster_var_log var_run etc bin shell_exec "
	clients   = "nrpe nagios snmpd zabbix_agent fenced dlm_controld "
	children  = "dlm_controld lvm drbd fenced mount fsadm kmod virsh ping ifconfig iptables dmesg rpm "
)

// policy is the module, compiled with basePolicy. Its methods omit the suffix _t of types.
type policy struct {
	t          *testing.T
	dir, rules string
}

func compilePolicy(t *testing.T, types string) policy {
	t.Helper()
	dir, text := t.TempDir(), basePolicy
	for name := range strings.FieldsSeq(baseTypes + types) {
		text += "(type " + name + "_t) (roletype object_r " + name + "_t)\n"
	}
	base := filepath.Join(dir, "base.cil")
	if err := os.WriteFile(base, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	mustRun(t, "secilc", "--multiple-decls", "-o", dir+"/policy", "-f", dir+"/contexts", base, "contrib/packages/rpm/fangnetz.cil")
	return policy{t, dir, "\n" + mustRun(t, "sesearch", "--allow", "--type_trans", dir+"/policy")}
}

func mustRun(t *testing.T, argv ...string) string {
	t.Helper()
	out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", argv, err, out)
	}
	return string(out)
}

// want requires a rule for each of the sources that has all the given words.
func (p policy) want(kind, sources, target, class, words string) {
	p.t.Helper()
	for source := range strings.FieldsSeq(sources) {
		head := kind + " " + source + "_t " + target + "_t:" + class
		_, rest, _ := strings.Cut(p.rules, "\n"+head)
		got, _, _ := strings.Cut(rest, ";")
		for word := range strings.FieldsSeq(words) {
			if !strings.Contains(got+" ", " "+word+" ") {
				p.t.Errorf("%s has %q; want %s", head, got, word)
			}
		}
	}
}

func TestSELinuxModule(t *testing.T) {
	prereq.Long(t)
	prereq.Programs(t, "secilc", "sesearch", "matchpathcon")
	p := compilePolicy(t, clients+children+"virtd virtqemud virt_etc virt_etc_rw virt_hook")
	p.want("allow", clients, "cluster_var_run", "sock_file", "write")
	p.want("allow", clients, "cluster", "unix_stream_socket", "connectto")
	p.want("allow", children, "cluster", "fd", "use")
	p.want("allow", children, "cluster", "fifo_file", "write")
	p.want("allow", children, "cluster_var_log", "file", "append")
	for script, callers := range map[string]string{"etc": "dlm_controld", "bin": "drbd", "virt_hook": "virtd virtqemud", "virt_etc_rw": "virtd virtqemud"} {
		p.want("allow", callers, script, "file", "open read execute execute_no_trans")
		p.want("allow", callers, "shell_exec", "file", "open read map execute")
		p.want("allow", callers, "cluster_exec", "file", "open read map execute")
	}
	p.want("allow", "dlm_controld", "cluster_exec", "file", "execute_no_trans")
	p.want("allow", "virtd virtqemud drbd", "cluster", "process", "transition")
	p.want("allow", "virtd virtqemud", "cluster_var_run", "file", "create unlink")
	p.want("type_transition", "virtd virtqemud drbd", "cluster_exec", "process", "cluster_t")
	if n := strings.Count(p.rules, "type_transition"); n != 3 {
		t.Errorf("%d domains can become cluster_t; want 3", n)
	}

	// An older policy lacks types, which must cost no other rule and no label.
	compilePolicy(t, "virtd virt_etc virt_etc_rw").want("type_transition", "virtd", "cluster_exec", "process", "cluster_t")
	contexts := compilePolicy(t, "").dir + "/contexts"
	for path, want := range map[string]string{"/usr/sbin/cmand": "cluster_exec_t", "/run/cluster/cmand.sock": "cluster_var_run_t",
		"/var/lib/cmand/claim.json": "cluster_var_lib_t", "/usr/lib/fangnetz/fence-peer": "bin_t"} {
		if got := mustRun(t, "matchpathcon", "-f", contexts, path); !strings.Contains(got, ":"+want) {
			t.Errorf("matchpathcon prints %q; want %s", got, want)
		}
	}
}
