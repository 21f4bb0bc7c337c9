package lab

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// postfixSetup makes host1 the mail server of example.com, and the other hosts its satellites. Mail for any other domain
// is refused.
const postfixSetup = `set -e
postconf -F '*/*/chroot = n'
postconf -e myhostname=%[1]s myorigin=%[1]s inet_protocols=ipv4 mynetworks=192.168.0.0/16 maillog_file=/var/log/mail.log \
	smtp_dns_support_level=disabled smtp_host_lookup=native smtpd_peername_lookup=no smtp_tls_security_level=none smtpd_tls_security_level=none \
	queue_run_delay=5s minimal_backoff_time=5s maximal_backoff_time=10s default_transport=error %[2]s
install -D -t /etc/cluster/alert.d /root/mail
sed -i 's/ALERT_TO:=root/ALERT_TO:=root@example.com/' /etc/cluster/alert.d/mail`

// unqueuedMail is a mail(1) without a queue, for a second copy of the script.
const unqueuedMail = `#!/bin/sh
{ printf 'Subject: unqueued %%s\n\n' "$2"; cat; } | curl -sS -m 10 --crlf --noproxy '*' smtp://%s --mail-from root@example.com --mail-rcpt "$3" -T -
`

// alarmDelay outlasts the delay of node_offline and no_quorum.
const alarmDelay = 140 * time.Second

// mailCluster is three default nodes with a guest, Postfix and cmannotifyd on each.
type mailCluster struct {
	*witnessPair
	read int // the number of mails that earlier steps have checked
}

func newMailCluster(t *testing.T) *mailCluster {
	prereq.Programs(t, "postfix", "mail", "curl")
	c := &mailCluster{witnessPair: witnessPairIn(t, rack(t, 3, append(programs(t), "../../../bin/cmannotifyd")...), "vm1", "vm2", "vm3")}
	script, err := os.ReadFile("../../../contrib/alert/mail")
	must(t, err)
	c.form(t)
	for i, h := range c.Hosts {
		role := "mydestination= relay_domains=example.com 'relayhost=[" + c.host1.Address(Public) + "]'"
		if h == c.host1 {
			role = "mydestination=example.com"
		}
		must(t, h.WriteFile("/root/mail", string(script), 0o755))
		shell(t, h, fmt.Sprintf(postfixSetup, h.FQDN(), role))
		c.place(t, h, c.guests[i])
		run(t, h, "ccs", "--change", "vm:"+c.guests[i].name, "autostart=1", "--activate")
	}
	c.boot(t, c.Hosts...)
	for _, h := range c.Hosts {
		run(t, h, "cmannotifyd", "--test")
	}
	c.await(t, 3)
	return c
}

// boot gives hosts whatever they lack, and waits until the cluster has all of them.
func (c *mailCluster) boot(t *testing.T, hosts ...*Host) {
	t.Helper()
	c.bringUp(t, hosts...)
	for _, h := range hosts {
		shell(t, h, "postfix start >>/var/log/monitoring.log 2>&1 </dev/null")
		detach(t, h, "cmannotifyd")
	}
	c.awaitWhole(t)
}

// unread returns the mails that have arrived since the last call of take.
func (c *mailCluster) unread() []string {
	box, _ := c.host1.ReadFile("/var/mail/root") // there is none before the first mail
	return strings.Split("\n"+box, "\nFrom ")[1+c.read:]
}

// await waits for a number of mails, and then for long enough that another member would have sent a duplicate.
func (c *mailCluster) await(t *testing.T, count int, texts ...string) {
	t.Helper()
	eventually(t, witnessDeadline, fmt.Sprint(count, " mails"), func() string {
		if got := c.unread(); len(got) < count {
			return fmt.Sprintf("%q", got)
		}
		return ""
	})
	time.Sleep(20 * time.Second)
	checkMails(t, c.take(t), count, texts)
}

// take returns and logs the unread mails.
func (c *mailCluster) take(t *testing.T) []string {
	t.Helper()
	got := c.unread()
	c.read += len(got)
	for _, mail := range got {
		t.Log(mail[max(0, strings.Index(mail, "Subject: ")):])
	}
	return got
}

// checkMails wants a number of mails, each with all texts.
func checkMails(t *testing.T, got []string, count int, texts []string) {
	t.Helper()
	if len(got) != count {
		t.Errorf("%d mails have arrived; want %d", len(got), count)
	}
	for _, mail := range got {
		mail = strings.Join(strings.Fields(mail), " ") // the body is wrapped
		if i := slices.IndexFunc(texts, func(text string) bool { return !strings.Contains(mail, text) }); i >= 0 {
			t.Errorf("a mail lacks %q", texts[i])
		}
	}
}

// spread puts each guest on its own host.
func (c *mailCluster) spread(t *testing.T) {
	t.Helper()
	for i, h := range c.Hosts {
		c.place(t, h, c.guests[i])
	}
}

// TestMailOfFailures counts the mails after each way in which a guest can be switched off hard.
func TestMailOfFailures(t *testing.T) {
	prereq.Long(t)
	c := newMailCluster(t)
	host3 := c.Hosts[2]
	t.Run("all hosts lose power", func(t *testing.T) {
		for _, h := range c.Hosts {
			must(t, h.PowerOff())
		}
		c.boot(t, c.Hosts...)
		c.await(t, 1, "Subject: cluster: vm:vm1, vm:vm2, vm:vm3 were switched off hard (pair)", "went down without a shutdown", "Restarted on")
		for _, h := range c.Hosts {
			awaitOutput(t, h, "switched off hard", 3, "clustat", "--history")
		}
		c.spread(t)
	})
	t.Run("a host fails and stays away", func(t *testing.T) {
		must(t, host3.PowerOff())
		over := time.After(alarmDelay)
		c.await(t, 1, "Subject: cluster: vm:vm3 was switched off hard", host3.ClusterName()+" failed at", "through bmc3", "Restarted on", "is still offline")
		<-over
		c.await(t, 0)
		c.boot(t, host3)
		c.await(t, 1, "resolved - "+host3.ClusterName()+" is offline")
		c.spread(t)
	})
	t.Run("QEMU is killed, and the daemons restart", func(t *testing.T) {
		c.host2.Signal(syscall.SIGKILL, QEMU("vm2"))
		host3.Signal(syscall.SIGTERM, QEMU("vm3"))
		c.await(t, 1, "vm:vm2, vm:vm3 were switched off hard", "the QEMU process died")
		for _, h := range c.Hosts {
			shell(t, h, fmt.Sprintf(stopDaemon, "cmannotifyd"))
			c.endUnit(t, h)
			c.startUnit(t, h)
			detach(t, h, "cmannotifyd")
			c.awaitWhole(t)
		}
		c.await(t, 0)
	})
	t.Run("the mail server is on the host that fails", func(t *testing.T) {
		for _, h := range c.Hosts {
			must(t, h.WriteFile("/root/unqueued", fmt.Sprintf(unqueuedMail, c.host1.Address(Public)), 0o755))
			shell(t, h, "sed 's,exec mail -s,exec /root/unqueued -s,' /etc/cluster/alert.d/mail >/root/copy && install /root/copy /etc/cluster/alert.d/unqueued")
		}
		// A new script gets the recent stops.
		c.await(t, 1, "Subject: unqueued")
		must(t, c.host1.PowerOff())
		awaitScript(t, c.host2, "grep 'a script has failed.*unqueued' /var/log/monitoring.log")
		for _, h := range c.Hosts[1:] {
			shell(t, h, fmt.Sprintf(stopDaemon, "cmannotifyd"))
			detach(t, h, "cmannotifyd")
		}
		c.boot(t, c.host1)
		c.await(t, 2, "vm:vm1 was switched off hard", "Restarted on")
	})
}

// TestMailOfLongOutages has the failures that the cluster waits for. Their alarms are mailed before the guests are.
func TestMailOfLongOutages(t *testing.T) {
	prereq.Long(t)
	c := newMailCluster(t)
	accounts := func(t *testing.T, texts ...string) {
		t.Helper()
		isAccount := func(mail string) bool { return strings.Contains(mail, "Alarm hard_stop") }
		eventually(t, 2*witnessDeadline, "a mail about the guests", func() string {
			if slices.ContainsFunc(c.unread(), isAccount) {
				return ""
			}
			return fmt.Sprintf("%q", c.unread())
		})
		time.Sleep(time.Minute)
		all := c.take(t)
		checkMails(t, slices.DeleteFunc(all, func(mail string) bool { return !isAccount(mail) }), 1, texts)
	}
	t.Run("the switch stays off beyond outage_timeout", func(t *testing.T) {
		c.setPorts(t, false, false, c.Hosts...)
		for i, h := range c.Hosts {
			c.awaitEnd(t, h, c.guests[i])
		}
		c.setPorts(t, true, false, c.Hosts...)
		accounts(t, "vm:vm1, vm:vm2, vm:vm3 were switched off hard", "quorum")
		c.spread(t)
	})
	t.Run("a cord is pulled", func(t *testing.T) {
		pullCord(t, c.host2)
		accounts(t, "vm:vm2 was switched off hard", "by its watchdog")
	})
}

// TestMailOfHarmlessEvents ends with a failure, which shows that mail would have arrived.
func TestMailOfHarmlessEvents(t *testing.T) {
	prereq.Long(t)
	c := newMailCluster(t)
	t.Run("the switch reboots", func(t *testing.T) {
		c.rebootSwitch(t, 45*time.Second, 0, false, c.host1, func() {})
		time.Sleep(30 * time.Second)
		c.await(t, 0)
		if got := try(t, c.host1, "clustat", "--history").Stdout; strings.Contains(got, "found on") || strings.Count(got, " adopt ") < len(c.guests) {
			t.Errorf("the history does not show that all guests were adopted:\n%s", got)
		}
	})
	t.Run("a drained host reboots slowly", func(t *testing.T) {
		c.shutDown(t, c.host2)
		time.Sleep(alarmDelay)
		c.boot(t, c.host2)
		awaitScript(t, c.host2, "clusvcadm --undrain "+c.host2.ClusterName())
		c.await(t, 0)
		c.spread(t)
	})
	t.Run("an administrator switches a guest off, and a guest shuts down", func(t *testing.T) {
		run(t, c.host1, "clusvcadm", "--force-off", "vm1")
		// This is ACPI's power-off, as the guest would write it. QEMU can exit before it replies.
		try(t, c.host2, "virsh", "qemu-monitor-command", "vm2", "--hmp", "o /h 0x604 0x2000")
		awaitMatch(t, c.host2, `vm:vm2 +recover`, "clustat", "--history")
		c.await(t, 0)
	})
	t.Run("a guest ignores its shutdown", func(t *testing.T) {
		run(t, c.host1, "clusvcadm", "-d", "vm:vm3")
		c.await(t, 1, "vm:vm3 was switched off hard", "did not shut down", "Not restarted")
	})
}
