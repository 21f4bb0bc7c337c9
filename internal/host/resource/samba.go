package resource

import (
	"path/filepath"
	"strings"
)

// samba runs smbd, and nmbd if NetBIOS is in use, on the service's addresses.
func (t *task) samba() error {
	config := t.attr("config_file")
	if t.call.Type == "smb" {
		config = "/etc/samba/smb.conf." + t.attr("name")
	}
	for _, program := range []string{"smbd", "nmbd"} {
		if program == "nmbd" && t.call.Action != "stop" && !t.usesNetBIOS(config) {
			continue
		}
		dir := filepath.Join(strings.TrimSuffix(t.pidFile(), ".pid"), program)
		mark := "--option=pid directory=" + dir
		err := t.server(program, filepath.Join(dir, program+".pid"), mark, func() []string {
			command := []string{program, "-D", "-s", config, mark}
			if len(t.call.Addresses) > 0 {
				command = append(command, "--option=bind interfaces only=yes", "--option=interfaces="+strings.Join(t.call.Addresses, " "))
			}
			return append(command, strings.Fields(t.attr(program+"_options"))...)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *task) usesNetBIOS(config string) bool {
	out, err := t.run("testparm", "-s", "--parameter-name=disable netbios", config)
	return err == nil && strings.HasSuffix(out, "No")
}
