package resource

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"fangnetz/internal/model/conf"
)

// Where Debian has the programs of each version, and the logs, which it rolls over.
const (
	postgresRoot = "/usr/lib/postgresql"
	postgresLogs = "/var/log/postgresql"
)

// postgres makes the parameters of the pgsql agent. The server listens on the
// addresses of its service, whatever its file says, as it did under RHEL's agent.
// What that had no attribute for is asked of the server's own program, which reads
// the file as the server will: the data's folder, the port, the folder of the socket.
func postgres(t *task) ([]conf.Attr, error) {
	file := t.attr("config_file")
	data, options := dataFolder(t.attr("postmaster_options"))
	if _, err := t.file(data + "/PG_VERSION"); err != nil && file != "" {
		data = filepath.Dir(file) // where initdb puts it
	}
	params := []conf.Attr{{Key: "pgdata", Value: data}}
	if _, err := t.file(file); err == nil { // else nothing is mounted, and the agent says so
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

// dataFolder takes the data's folder out of the server's options.
func dataFolder(options string) (data string, rest []string) {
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

// askPostgres makes parameters of what a configuration says, with the programs of
// the version that made the data.
func (t *task) askPostgres(file, data string) ([]conf.Attr, error) {
	installed := postgresDirs()
	if len(installed) == 0 {
		return nil, t.refuse(notInstalled, "PostgreSQL is not installed in %s, /usr/pgsql-* or %s", postgresRoot, path)
	}
	guess, _ := t.read(data + "/PG_VERSION") // other versions may reject the file's settings
	start := t.call.Action == "start"        // else the file may have an error by now, which counts at the next start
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

// postgresDirs lists the directories with a PostgreSQL server: those of Debian, those of the
// PostgreSQL project's RPMs, and the search path, which Red Hat uses.
func postgresDirs() (dirs []string) {
	for pattern := range strings.SplitSeq(postgresRoot+"/*/bin:/usr/pgsql-*/bin:"+path, ":") {
		servers, _ := filepath.Glob(pattern + "/postgres") // the pattern is valid
		for _, server := range servers {
			dirs = append(dirs, filepath.Dir(server))
		}
	}
	return dirs
}

// postgresFor returns the directory whose server has a major version such as 9.6 or 16, or "".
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

// runningPostgres says where the server that runs on the data listens, whatever its file
// says by now.
func (t *task) runningPostgres(data string) (port, socket string) {
	text, _ := t.read(data + "/postmaster.pid") // process, data, time, port, folder of the socket
	if lines := strings.Split(text, "\n"); len(lines) > 5 {
		return lines[3], lines[4]
	}
	return "", ""
}

// written is what a file with an error sets a name to.
func (t *task) written(file, name string) string {
	text, _ := t.read(file)
	found := regexp.MustCompile(`(?m)^\s*`+name+`\s*=?\s*'(.*?)'`).FindAllStringSubmatch(text, -1)
	if len(found) == 0 {
		return ""
	}
	return found[len(found)-1][1]
}

// setting has the server's program say what a file, or its default, makes of one.
func (t *task) setting(programs, file, data, name string) (string, error) {
	value, err := t.run(programs+"/postgres", "-C", name, "-D", data, "-c", "config_file="+file)
	if err != nil {
		return "", t.refuse(6, "%s cannot be used: %s", file, value)
	}
	return value[strings.LastIndexByte(value, '\n')+1:], nil // below what it has to say
}
