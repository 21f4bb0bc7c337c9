package domxml

import (
	"slices"
	"testing"
)

func TestHostFeatures(t *testing.T) {
	const capabilities = `<domainCapabilities><cpu><mode name='host-passthrough'/><mode name='host-model'><model>Skylake</model>
<feature policy='require' name='ss'/><feature policy='disable' name='rtm'/><feature policy='require' name='avx'/></mode></cpu></domainCapabilities>`
	if got := RequiredFeatures(HostModel(capabilities)); !slices.Equal(got, []string{"avx", "ss"}) {
		t.Errorf("the features are %q; want avx and ss", got)
	}
	if got := HostModel(`<domainCapabilities><cpu><mode name='host-model' supported='no'/></cpu></domainCapabilities>`); got != "" {
		t.Errorf("HostModel = %q on a host without one", got)
	}
}
