package local

import (
	"testing"
	"time"

	"fangnetz/internal/core/replica"
)

func TestMaxFailuresOfAVM(t *testing.T) {
	const config = `<cluster name="c" config_version="1"><clusternodes><clusternode name="n" nodeid="1"/></clusternodes>
		<rm><vm name="a" __max_failures="2" __failure_expire_time="1m"/><vm name="b" __max_failures="2"/></rm></cluster>`
	c := NewCore(Self{Node: 1}, config, replica.NewSmallCodec(), time.Unix(0, 0))
	for _, step := range []struct {
		second    int64
		service   string
		tolerated bool
	}{{1, "vm:a", true}, {2, "vm:b", false}, {30, "vm:a", true}, {59, "vm:a", false}, {61, "vm:a", true}, {62, "vm:a", false}} {
		c.now = time.Unix(step.second, 0)
		if got := c.toleratesFailure(step.service); got != step.tolerated {
			t.Errorf("%+v: got %v", step, got)
		}
	}
}
