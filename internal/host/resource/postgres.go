package resource

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"fangnetz/internal/model/conf"
)

// Debian's directories for the programs of each PostgreSQL version, and for the server logs, which Debian
// rotates.
const (
	postgresRoot = "/usr/lib/postgresql"
	postgresLogs = "/var/log/postgresql"
)

// postgres returns the parameters for the OCF pgsql agent. As with the RHEL agent, the server listens on
// the addresses of its service, regardless of its configuration file. The RHEL agent had no attributes
// for the data directory, the port and the socket directory. Those are queried from the postgres program,
// which reads the file exactly as the server will.
func postgres(t *task) ([]conf.Attr, error) {
	file := t.attr("config_file")
	data, options := dataDir(t.attr("postmaster_options"))
	if _, err := t.file(data + "/PG_VERSION"); err != nil && file != "" {
		data = filepath.Dir(file) // initdb puts the configuration file in the data directory
	}
	params := []conf.Attr{{Key: "pgdata", Value: data}}
	// If the file is missing, its file system is not mounted. The OCF agent reports that.
	if _, err := t.file(file); err == nil {
		if params, err = t.askPostgres(file, data); err != nil {
			return nil, err
		}
	}
	if len(t.call.Addresses) > 0 {
		options = append(options, "-c", "listen_addresses="+strings.Join(t.call.Addresses, ","))
	}
	if _, err := os.Stat(postgresLogs); err == nil {
		params = append(params, conf.Attr{Key: "logfile", Value: filepath.Join(postgresLogs, t.attr("name")+".log")})
	}
	return append(params, conf.Attr{Key: "start_opt", Value: strings.Join(options, " ")}), nil
}

// dataDir splits the server's options into the data directory (-D) and the remaining options.
func dataDir(options string) (data string, rest []string) {
	words := strings.Fields(options)
	for i := 0; i < len(words); i++ {
		switch dir, joined := strings.CutPrefix(words[i], "-D"); {
		case joined && dir != "":
			data = dir
		case joined && i+1 < len(words):
			i++
			data = words[i]
		default:
			rest = append(rest, words[i])
		}
	}
	return data, rest
}

// askPostgres returns agent parameters for the settings in a configuration file. It uses the programs of
// the PostgreSQL version that created the data.
func (t *task) askPostgres(file, data string) ([]conf.Attr, error) {
	installed := postgresDirs()
	if len(installed) == 0 {
		return nil, t.refuse(notInstalled, "PostgreSQL is not installed in %s, /usr/pgsql-* or %s", postgresRoot, path)
	}
	// Prefer the PostgreSQL version that created the data, because other versions may reject the settings
	// in the configuration file.
	guess, _ := t.read(data + "/PG_VERSION")
	start := t.call.Action == "start" // An error in the configuration file fails only a start.
	if in, err := t.setting(cmp.Or(t.postgresFor(installed, guess), installed[len(installed)-1]), file, data, "data_directory"); err == nil {
		data = in
	} else if start {
		return nil, err
	} else if in := t.written(file, "data_directory"); in != "" {
		data = in
	}
	version, err := t.read(data + "/PG_VERSION")
	if err != nil {
		return nil, t.refuse(6, "no database found in %s: %v", data, err)
	}
	programs := t.postgresFor(installed, version)
	if programs == "" {
		return nil, t.refuse(notInstalled, "the database in %s needs PostgreSQL %s, which is not installed", data, version)
	}
	port, socket := t.runningPostgres(data)
	if start || port == "" {
		if port, err = t.setting(programs, file, data, "port"); err != nil && start {
			return nil, err
		}
		if socket, err = t.setting(programs, file, data, "unix_socket_directories"); err != nil && start {
			return nil, err
		}
		socket, _, _ = strings.Cut(socket, ",")
	}
	return []conf.Attr{{Key: "pgdata", Value: data}, {Key: "pgport", Value: port}, {Key: "socketdir", Value: strings.TrimSpace(socket)},
		{Key: "pgctl", Value: programs + "/pg_ctl"}, {Key: "psql", Value: programs + "/psql"}}, nil
}

// postgresDirs lists the directories that contain a postgres program. It checks the locations of Debian's
// packages and of the PostgreSQL project's RPMs, and the search path, where Red Hat installs it.
func postgresDirs() (dirs []string) {
	for pattern := range strings.SplitSeq(postgresRoot+"/*/bin:/usr/pgsql-*/bin:"+path, ":") {
		servers, _ := filepath.Glob(pattern + "/postgres") // the pattern is valid
		for _, server := range servers {
			dirs = append(dirs, filepath.Dir(server))
		}
	}
	return dirs
}

// postgresFor returns the first of dirs whose postgres program has the given major version, such as 9.6 or
// 16. It returns "" if there is none.
func (t *task) postgresFor(dirs []string, version string) string {
	for _, dir := range dirs {
		if dir == filepath.Join(postgresRoot, version, "bin") {
			return dir
		}
		if out, _ := t.run(dir+"/postgres", "--version"); strings.Contains(out, "(PostgreSQL) "+version+".") {
			return dir
		}
	}
	return ""
}

// runningPostgres returns the port and socket directory of the server that is running on the data
// directory. They may differ from the current configuration file.
func (t *task) runningPostgres(data string) (port, socket string) {
	// The lines of this file are: PID, data directory, start time, port, socket directory.
	text, _ := t.read(data + "/postmaster.pid")
	if lines := strings.Split(text, "\n"); len(lines) > 5 {
		return lines[3], lines[4]
	}
	return "", ""
}

// written returns the last quoted value of a setting in a configuration file, or "". It is the fallback
// for a file that postgres rejects.
func (t *task) written(file, name string) string {
	text, _ := t.read(file)
	found := regexp.MustCompile(`(?m)^\s*`+name+`\s*=?\s*'(.*?)'`).FindAllStringSubmatch(text, -1)
	if len(found) == 0 {
		return ""
	}
	return found[len(found)-1][1]
}

// setting asks the postgres program for the value of a setting, which comes from the configuration file or
// is the default.
func (t *task) setting(programs, file, data, name string) (string, error) {
	value, err := t.run(programs+"/postgres", "-C", name, "-D", data, "-c", "config_file="+file)
	if err != nil {
		return "", t.refuse(6, "%s cannot be used: %s", file, value)
	}
	return value[strings.LastIndexByte(value, '\n')+1:], nil // the value is the last line, after any warnings
}
