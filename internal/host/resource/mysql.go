package resource

import (
	"cmp"
	"path/filepath"
	"strings"

	"fangnetz/internal/model/conf"
)

// mysql returns the parameters for the OCF mysql agent. It passes the server's settings explicitly,
// because the agent would otherwise use the host's defaults instead of the configuration file, and run
// the server on the host's default data directory. As with the RHEL agent, each resource has its own pid
// file, so that a host can run several servers.
func mysql(t *task) ([]conf.Attr, error) {
	options := t.attr("mysqld_options")
	if a := t.attr("listen_address"); a != "" {
		options += " --bind-address=" + a
	}
	params := []conf.Attr{{Key: "additional_parameters", Value: words(options)},
		{Key: "pid", Value: t.pidFile()}}
	file := t.attr("config_file")
	output, err := t.run("my_print_defaults", "--defaults-file="+file, "mysqld", "server", "mariadb", "mariadbd", "mysqld_safe")
	if err != nil {
		if t.call.Action == "start" {
			return nil, t.refuse(6, "cannot read %s: %v", file, err)
		}
		return params, nil // the pid file is enough for a stop or a status check
	}
	set := map[string]string{}
	for option := range strings.Lines(output + "\n" + strings.Join(strings.Fields(options), "\n")) {
		name, value, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(option), "--"), "=")
		set[strings.ReplaceAll(name, "_", "-")] = value
	}
	// The agent's default log directory does not exist on Debian.
	log := cmp.Or(set["log-error"], "mysqld.err")
	if !filepath.IsAbs(log) {
		log = filepath.Join(cmp.Or(set["datadir"], "/var/lib/mysql"), log)
	}
	return append(params, conf.Attr{Key: "datadir", Value: set["datadir"]}, conf.Attr{Key: "socket", Value: set["socket"]},
		conf.Attr{Key: "log", Value: log}, conf.Attr{Key: "user", Value: set["user"]}), nil
}
