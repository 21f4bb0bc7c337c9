package resource

import "testing"

func TestHostAddressConflicts(t *testing.T) {
	tree := func(address string) *Tree {
		parsed, err := parse(shippedTypes(t), `<cluster name="c" config_version="1"><rm><service name="s"><ip address="`+address+`"/></service></rm></cluster>`)
		wants(t, "parse", err, "")
		return parsed
	}
	const own, free = "127.0.0.1/8", "192.0.2.77/24"
	for change, want := range map[[2]string]int{{free, own}: 1, {own, free}: 0, {own, own}: 0} {
		if got := hostAddressConflicts(t.Context(), tree(change[0]), tree(change[1])); len(got) != want {
			t.Errorf("%v: got %q, want %d conflicts", change, got, want)
		}
	}
}
