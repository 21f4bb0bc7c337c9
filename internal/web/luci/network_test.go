package luci

import (
	"context"
	"strings"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

func (f *fake) Details(_ context.Context, service string) (cluster.VMDetails, error) {
	return cluster.VMDetails{NoDisplay: service == "vm:headless", Interfaces: []cluster.VMInterface{{MAC: name("aa"), Type: name("bridge"), Source: name("br0"), Model: name("virtio")}},
		Snapshots: []cluster.VMSnapshot{{Name: name("clean"), State: name("running")}}}, nil
}

func (f *fake) Addresses(ctx context.Context, _ string) (cluster.VMAddresses, error) {
	f.wait(ctx)
	return cluster.VMAddresses{name("aa"): {name("192.0.2.77")}, name("hotplugged"): {"192.0.2.78"}}, nil
}

func (f *fake) Release(_ context.Context, service string) (wire.Released, error) {
	f.do("release", service)
	return wire.Released{Node: name("node1")}, nil
}

func TestOnlyOperatorsSeeAddresses(t *testing.T) {
	l := start(t)
	for _, role := range []string{"configure", "operate", "look"} {
		b, want := l.as(t, role), []string{"br0&lt;b&gt;", "clean&lt;b&gt;", "192.0.2.77&lt;b&gt;", "hotplugged&lt;b&gt;"}
		if role == "look" {
			want = append(want[:2], "Only operators")
		}
		var text string
		waitFor(t, func() bool {
			_, text = b.get(link("/service", "name", name("vm:web")))
			return containsAll(text, want)
		})
		if strings.Contains(text, "<b>") || role == "look" && strings.Contains(text, "192.0.2.7") {
			t.Errorf("%s gets\n%s", role, text)
		}
		if status, _ := b.get(link("/release", "service", name("vm:web"))); (status == 200) != (role == "configure") || l.take() != "" {
			t.Errorf("%s opens the release page: %d", role, status)
		}
	}
}
