package conf

import (
	"strings"
	"testing"
)

func TestPasswordsInMountOptions(t *testing.T) {
	for _, options := range []string{"pass=Zq-mount", "user=u,pass=Zq-mount,ro", "user=u%Zq-mount", "ro,username=dom/u%Zq-mount"} {
		d, err := Parse("cluster.conf", []byte(`<cluster><rm><resources><netfs name="f" options="`+options+`"/></resources></rm></cluster>`))
		if err != nil {
			t.Fatal(err)
		}
		if got := d.RedactedText() + d.secrets().Redact("tried Zq-mount"); strings.Contains(got, "Zq-mount") {
			t.Errorf("%s: the password is visible in %s", options, got)
		}
	}
}
