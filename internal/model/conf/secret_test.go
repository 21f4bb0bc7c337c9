package conf_test

import (
	"strings"
	"testing"

	"fangnetz/internal/model/conf"
)

// secretive has secrets wherever a file may have some.
const secretive = `<?xml version="1.0"?>
<cluster name="alpha" config_version="1">
  <cman keyfile="/etc/cluster/key"/><totem token="3000"/>
  <clusternodes>
    <clusternode name="node1" nodeid="1"><fence><method name="1"><device name="bmc" passwd="of the device"/></method></fence></clusternode>
  </clusternodes>
  <fencedevices>
    <fencedevice name="bmc" agent="fence_ipmilan" login="admin" passwd="hunter2" snmp_priv_passwd="tr&quot;icky&amp;'one'"/>
    <fencedevice name="apc" agent="fence_apc" login="apcuser" passwd="apcuser" community="pub" identity_file="/root/.ssh/id_fence"/>
    <fencedevice name="tok" agent="fence_x" api_token="tok-0123456789abcdef" passwd_script="/usr/local/bin/pw"/>
    <fencedevice name="num" agent="fence_x" passwd="1" key="4711"/>
    <fencedevice name="opt" agent="fence_x" options="user=u,password=in-an-option"/>
  </fencedevices>
  <rm>
    <vm name="web" status_program="PASSWORD=s3cr3t-one CHECK='with blanks' /usr/local/bin/check --mode=fast"/>
    <vm name="db" status_program="mysqladmin -uroot -pmyroot12 ping; curl -u bob:bobs-word https://x:in-the-url@db/ --token tokenvalue"/>
    <vm name="plain" status_program="/usr/local/bin/check web --mode=fast"/>
    <resources><netfs name="share" options="username=x,password=of-the-share"/></resources>
  </rm>
</cluster>
`

func TestSecretsAreHidden(t *testing.T) {
	doc, err := conf.Parse("c", []byte(secretive))
	if err != nil {
		t.Fatal(err)
	}
	c, _ := doc.Config()
	for _, text := range []string{
		"of the device", "hunter2", `tr"icky&'one'`, "tok-0123456789abcdef", "in-an-option", "s3cr3t-one", "with blanks",
		"myroot12", "bobs-word", "in-the-url", "tokenvalue", "of-the-share", "4711",
		`tr\"icky&'one'`,        // C, Python
		`tr%22icky%26%27one%27`, // a URL
		`tr"icky&'\''one'\''`,   // a shell
		`tr\"icky\u0026'one'`,   // JSON
	} {
		for _, around := range []string{"%s", "login with %s failed", "pass=%s;", "'%s'", "%s%s"} {
			if text == "hunter2" && around == "%s%s" || text == "4711" && around == "%s%s" {
				continue // a short one counts as a word
			}
			output := strings.ReplaceAll(around, "%s", text)
			if got := c.Secrets.Redact(output); strings.Contains(got, text) || !strings.Contains(got, conf.Redacted) {
				t.Errorf("Hide(%q) = %q", output, got)
			}
		}
	}
	for _, text := range []string{
		"node1 was fenced by node2 with method 1 device bmc agent fence_ipmilan",
		"hunter21 is another word, as are xhunter2 and hunter2_x",
		"the login apcuser", // which is in the open
		"token 3000, /etc/cluster/key, /root/.ssh/id_fence, /usr/local/bin/pw",
		"status_program \"/usr/local/bin/check\": exit status 1, --mode=fast",
		"1 of 3",
		"",
	} {
		if got := c.Secrets.Redact(text); got != text {
			t.Errorf("Hide(%q) = %q; want it as it is", text, got)
		}
	}
	var none *conf.Secrets
	if got := none.Redact("hunter2"); got != "hunter2" {
		t.Errorf("without a configuration Hide = %q", got)
	}
}

func TestProgramName(t *testing.T) {
	for program, want := range map[string]string{
		"": "", "   ": "", "/bin/check web": "/bin/check", "PASSWORD=a /bin/check": "/bin/check",
		` A='b c' B="d \"e" C= D=\  check -x`: "check", "PASSWORD=a": "", "=x y": "=x",
	} {
		vm := conf.VM{StatusProgram: program}
		if got := vm.ProgramName(); got != want {
			t.Errorf("program of %q = %q; want %q", program, got, want)
		}
	}
}
