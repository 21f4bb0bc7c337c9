package hypervisor

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/model/conf"
)

func TestSeenOff(t *testing.T) {
	const uuid = "6f1d2c3b-0000-4000-8000-000000000001"
	const definition = "<domain><name>web</name><uuid>" + uuid + "</uuid><devices><tpm><backend type='emulator'/></tpm></devices></domain>"
	defined := map[string]string{definitionDir + "/web.xml": definition}
	with := func(file, text string) map[string]string {
		return map[string]string{definitionDir + "/web.xml": definition, file: text}
	}
	for name, c := range map[string]struct {
		files      map[string]string
		runs       map[string]qemuproc.Run
		err        error
		uri        string
		off, state bool
	}{
		"not defined":             {off: true},
		"defined":                 {files: defined, off: true},
		"has run here":            {files: with(swtpmDir+"/"+uuid+"/tpm2/state", "x"), off: true, state: true},
		"a process":               {runs: map[string]qemuproc.Run{"web": {PIDs: []int{4711}}}},
		"an unanswered start":     {runs: map[string]qemuproc.Run{"web": {Starting: true}}},
		"an unidentified process": {err: errors.New("cannot identify the VM of process 4711")},
		"autostart":               {files: with(definitionDir+"/autostart/web.xml", "")},
		"autostart once":          {files: with(definitionDir+"/autostart/web.xml.once", "")},
		"libvirt-guests":          {files: with(resumeList, "default "+uuid+"\n")},
		"others in that list":     {files: with(resumeList, "default 0\n"), off: true},
		"a damaged definition":    {files: map[string]string{definitionDir + "/web.xml": "<domain"}},
		"another libvirtd":        {uri: "qemu:///session"},
	} {
		root, h := t.TempDir(), newHost(c.uri)
		for file, text := range c.files {
			if err := errors.Join(os.MkdirAll(filepath.Dir(root+file), 0o755), os.WriteFile(root+file, []byte(text), 0o644)); err != nil {
				t.Fatal(err)
			}
		}
		h.runs = func([]string) (map[string]qemuproc.Run, error) { return c.runs, c.err }
		h.Configure(&conf.Config{Services: []conf.Service{{Type: "vm", Name: "web", VM: &conf.VM{}}}})
		if vm, off := h.seenOff(root, []string{"web"})["web"]; off != c.off || vm.HasState != c.state {
			t.Errorf("%s: off is %v, with state %v; want %v and %v", name, off, vm.HasState, c.off, c.state)
		}
	}
}
