package readiness

import (
	"slices"
	"testing"

	"fangnetz/internal/model/cluster"
)

// Whatever a node lacks rules out a relocation. Only a missing disk rules out a live migration, or counts
// against a node on which the VM runs.
func TestWhatIsLeftToLibvirt(t *testing.T) {
	root := hostFiles(t)
	for body, isDisk := range map[string]bool{
		"<vcpu>9</vcpu>":                             false,
		"<os firmware='efi'/>":                       false,
		device("<video><model type='qxl'/></video>"): false,
		device("<hostdev type='usb'><source><vendor id='0x1'/><product id='0x2'/></source></hostdev>"): false,
		device("<interface type='bridge'><source bridge='absent'/></interface>"):                       false,
		device("<disk type='file'><source file='/none'/></disk>"):                                      true,
		device("<disk type='file' device='cdrom'><source file='/none'/></disk>"):                       true,
		device("<disk type='file'><driver type='qcow2'/><source file='/loop'/></disk>"):                true,
		device("<disk><source file='/loop'/><backingStore><source file='/b'/></backingStore></disk>"):  true,
		device("<filesystem><source dir='/none'/></filesystem>"):                                       true,
		"<unclosed>": true,
	} {
		found := Report{Problems: check(t, root, &fakeLibvirt{}, body)}.ForMigration("vm:0", cluster.NodeHealth{})
		if found.MoveObstacles("vm:0", cluster.Move{}) == "" {
			t.Errorf("%s: a relocation is allowed", body)
		}
		if refusal := found.MoveObstacles("vm:0", cluster.Move{Live: true}); (refusal != "") != isDisk {
			t.Errorf("%s: a migration is refused with %q", body, refusal)
		}
		running := check(t, root, &fakeLibvirt{live: "<domain><name>0</name></domain>"}, body)["vm:0"]
		if blocks := slices.ContainsFunc(running, func(p Problem) bool { return p.Severity == cluster.Blocker }); blocks != isDisk || len(running) == 0 {
			t.Errorf("%s: the VM's own node reports %v", body, running)
		}
	}
}
