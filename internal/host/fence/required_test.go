package fence_test

import (
	"regexp"
	"strings"
	"testing"

	"fangnetz/internal/host/fence"
	"fangnetz/internal/model/conf"
)

func TestMissingConnectionParameters(t *testing.T) {
	meta := func(agent string) (*fence.Metadata, error) {
		required := agent != "fence_ipmilan"
		m := &fence.Metadata{Default: "reboot", Parameters: []fence.Parameter{{Name: "ip", Obsoletes: "ipaddr", Required: required},
			{Name: "username", Obsoletes: "login", Required: required}, {Name: "plug", Obsoletes: "port", Required: required}}}
		if !required {
			m.Parameters = append(m.Parameters, fence.Parameter{Name: "port_as_ip"})
		}
		return m, nil
	}
	lacks := regexp.MustCompile(`lacks the attribute (\w+)`)
	for _, c := range []struct{ agent, device, want string }{
		{"fence_apc", ``, "ip username plug"},
		{"fence_apc", `ipaddr="a" login="u" port=""`, "plug"},
		{"fence_bladecenter", `hostname="a" login="u" blade="1"`, ""},
		{"fence_drac5", `ip="a" login="u"`, ""},
		{"fence_ipmilan", ``, "ip"},
		{"fence_ipmilan", `port="a"`, ""},
		{"fence_ipmilan", `ipaddr="a"`, ""},
	} {
		doc, err := conf.Parse("c", []byte(`<cluster name="a" config_version="1"><clusternodes><clusternode name="n" nodeid="1"><fence><method name="1">`+
			strings.Repeat(`<device name="d" `+c.device+`/>`, 2)+`</method></fence></clusternode></clusternodes>
<fencedevices><fencedevice name="d" agent="`+c.agent+`"/></fencedevices></cluster>`))
		if err != nil {
			t.Fatal(err)
		}
		cfg, _ := doc.Config()
		var got []string
		for _, f := range fence.Findings(cfg, meta) {
			if m := lacks.FindStringSubmatch(f.Message); m != nil {
				got = append(got, m[1])
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s with %s lacks %q; want %q", c.agent, c.device, got, c.want)
		}
	}
}
