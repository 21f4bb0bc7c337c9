package resource

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/prereq"
)

// What the agent needs to know of the server is in the server's own files.
func TestPostgres(t *testing.T) {
	prereq.System(t)
	programs, err := filepath.Glob(postgresRoot + "/*/bin")
	if err != nil || len(programs) == 0 {
		t.Skip("PostgreSQL is not installed in " + postgresRoot)
	}
	dir := t.TempDir()
	data := dir + "/data"
	setup := `chmod 755 "$1" "$1/.." && install -d -o postgres "$2" && cd / && su postgres -c "$3/initdb --no-sync -D $2"`
	if out, err := exec.Command("sh", "-c", setup, "sh", dir, data, programs[0]).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	write := func(name, text string) string {
		if err := os.WriteFile(dir+"/"+name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return dir + "/" + name
	}
	action := "start"
	ask := func(file string) (map[string]string, error) {
		run := &task{ctx: t.Context(), call: Call{Action: action, Resource: "postgres-8:db", Attrs: []conf.Attr{
			{Key: "name", Value: "db"}, {Key: "config_file", Value: file}, {Key: "postmaster_options", Value: "-D /var/lib/pgsql/data"}}}}
		params, err := postgres(run)
		got := map[string]string{}
		for _, p := range params {
			got[p.Key] = p.Value
		}
		return got, err
	}
	for file, want := range map[string][3]string{
		data + "/postgresql.conf": {data, "5432", "/var/run/postgresql"},
		write("elsewhere.conf", "data_directory = '"+data+"'\nport = 5433\nunix_socket_directories = '/run/db, /tmp'\n"): {data, "5433", "/run/db"},
		dir + "/not.mounted": {dir, "", ""},
	} {
		got, err := ask(file)
		if err != nil || [3]string{got["pgdata"], got["pgport"], got["socketdir"]} != want {
			t.Errorf("%s gives %v, %v; want %v", file, got, err, want)
		}
	}
	_, err = ask(write("wrong.conf", "port = many\n"))
	wants(t, "a wrong file", err, `invalid value for parameter "port"`)
	_, err = ask(write("nowhere.conf", "data_directory = '"+dir+"'\n"))
	wants(t, "no database", err, "no database found in "+dir)

	// A file that was edited counts at the next start.
	action = "stop"
	edited := write("edited.conf", "data_directory = '"+data+"'\nport = 6000\nmax_connections = many\n")
	for _, want := range [][3]string{{data, "", ""}, {data, "5433", "/run/db"}} {
		got, err := ask(edited)
		if err != nil || [3]string{got["pgdata"], got["pgport"], got["socketdir"]} != want {
			t.Errorf("to stop it with an edited file takes %v, %v; want %v", got, err, want)
		}
		write("data/postmaster.pid", "1\n"+data+"\n0\n5433\n/run/db\nlocalhost\n")
	}
}

func TestPostgresOnRedHat(t *testing.T) {
	if !apart(t, `mount -t tmpfs none /run; mkdir -p /run/usr/pgsql-9.6/bin /run/usr/bin
		printf '#!/bin/sh\n[ $1 = -C ] && echo $4 || echo "postgres (PostgreSQL) 9.6.24"' >/run/usr/pgsql-9.6/bin/postgres
		sed s/9.6.24/10.23/ /run/usr/pgsql-9.6/bin/postgres >/run/usr/bin/postgres; chmod -R 755 /run/usr
		mount -t overlay -o lowerdir=/run/usr:/usr none /usr
		[ ! -d /usr/lib/postgresql ] || mount -t tmpfs none /usr/lib/postgresql`) {
		return
	}
	for version, want := range map[string]string{"9.6": "/usr/pgsql-9.6/bin/pg_ctl", "10": "/usr/bin/pg_ctl", "11": "needs PostgreSQL 11"} {
		if err := os.WriteFile("/run/PG_VERSION", []byte(version+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		run := &task{ctx: t.Context(), call: Call{Action: "start", Resource: "postgres-8:db"}}
		if got := fmt.Sprint(run.askPostgres("/run/postgresql.conf", "/run")); !strings.Contains(got, want) {
			t.Errorf("version %s: %s; want %s", version, got, want)
		}
	}
}
