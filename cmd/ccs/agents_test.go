package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"fangnetz/internal/host/fence"
)

// What is installed is listed in the original's form (docs/dev/rhcs/ccs.md, "Lists and their order").
func TestInstalledAgents(t *testing.T) {
	dir := t.TempDir()
	for name, script := range map[string]string{
		"fence_lamp": `#!/bin/sh
# metadata
echo '<resource-agent name="fence_lamp" shortdesc="Fence agent for lamps"><parameters>
<parameter name="plug" required="1" obsoletes="port"><shortdesc>Which lamp</shortdesc></parameter>
<parameter name="port" deprecated="1"/><parameter name="delay"/></parameters><actions><action name="off"/></actions></resource-agent>'
`,
		"fence_node": "#!/bin/sh\n# metadata\ntouch ran\n", // no agent
		"lamp.sh": `#!/bin/sh
echo '<resource-agent name="lamp"><shortdesc>A lamp.</shortdesc><parameters>
<parameter name="name" primary="1"><shortdesc>Its
 name</shortdesc></parameter><parameter name="colour"/></parameters></resource-agent>'
`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	const lamps = "fence_lamp - Fence agent for lamps\n"
	for _, tc := range []struct{ args, want []string }{
		{[]string{"--lsfenceopts"}, []string{lamps}},
		{[]string{"--lsfenceopts", "fence_lamp"}, []string{lamps + "  Required Options:\n    plug: Which lamp\n  Optional Options:\n    delay: No description available\n\n"}},
		{[]string{"--lsfenceopts", "fence_node"}, []string{""}},
		{[]string{"--lsserviceopts", "LAMP"}, []string{"lamp - A lamp.\n  Required Options:\n    name: Its name\n  Optional Options:\n    colour: No description available\n    __independent_subtree: "}},
		{[]string{"--lsresourceopts"}, []string{"service - ", "\nfs - Mounts", "\nip - ", "\nlamp - A lamp.\n", "\nvm - "}},
		{[]string{"--lsserviceopts", "vm"}, []string{"Required Options:\n    name: ", "    migration_uri: ", "    no_kill: ", "    __restart_expire_time: "}},
		{[]string{"--lsserviceopts", "fs"}, []string{"    mountpoint: Absolute", "    use_findmnt: "}},
	} {
		var out bytes.Buffer
		c := &command{stdout: &out, stderr: &out, fence: &fence.Fencer{Path: dir}, agents: dir}
		exit := c.run(t.Context(), tc.args)
		for _, want := range tc.want {
			if exit != 0 || !bytes.Contains(out.Bytes(), []byte(want)) || want == "" && out.Len() > 0 {
				t.Errorf("ccs %q: exit status %d\n%s\nwant %q", tc.args, exit, &out, want)
			}
		}
	}
}
