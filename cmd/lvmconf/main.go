// Lvmconf enables or disables cluster locking in lvm.conf. See lvmconf(8).
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"

	"fangnetz/internal/host/storage"
	"fangnetz/internal/sys/atomicfile"
	"fangnetz/internal/sys/getopt"
)

func main() { os.Exit(run(storage.Local(), os.Args, os.Stdout, os.Stderr)) }

type request struct {
	file                          string
	enable, services, startOrStop bool
}

func run(host storage.Host, args []string, stdout, stderr io.Writer) int {
	return getopt.Run(&help, args, stdout, stderr, func(ctx context.Context, args []string) int {
		r, err := parse(args[1:])
		if err == nil {
			err = r.apply(ctx, host)
		}
		if err != nil {
			fmt.Fprintf(stderr, "lvmconf: %v\n", err)
			return 1
		}
		return 0
	})
}

func parse(args []string) (r request, err error) {
	flags := flag.NewFlagSet("lvmconf", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.BoolVar(&r.enable, "enable-cluster", false, "")
	disable := false
	for _, name := range []string{"disable-cluster", "enable-halvm", "disable-halvm"} {
		flags.BoolVar(&disable, name, false, "")
	}
	flags.StringVar(&r.file, "file", storage.LVMConf, "")
	flags.BoolVar(&r.services, "services", false, "")
	flags.BoolVar(&r.startOrStop, "startstopservices", false, "")
	switch err = flags.Parse(args); {
	case err != nil:
	case flags.NArg() > 0:
		err = fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case r.enable == disable:
		err = errors.New("expected either --enable-cluster or --disable-cluster")
	case r.startOrStop && !r.services:
		err = errors.New("--startstopservices requires --services")
	default:
		return r, nil
	}
	return r, fmt.Errorf("%w; see lvmconf --help", err)
}

func (r request) apply(ctx context.Context, host storage.Host) error {
	old, err := os.ReadFile(r.file)
	if err != nil {
		return err
	}
	text, err := storage.SetLVMLockd(string(old), r.enable)
	if err != nil {
		return fmt.Errorf("%s: %w", r.file, err)
	}
	systemctl := func(wanted bool, verb string) (err error) {
		if wanted {
			_, err = host.System.Run(ctx, "systemctl", verb, "clvmd.service")
		}
		return err
	}
	if err := systemctl(r.startOrStop && !r.enable, "stop"); err != nil {
		return err
	}
	if r.file == storage.LVMConf && !r.enable && host.HasLVMLockspaces() {
		return errors.New("shared volume groups are started on this node; run service clvmd stop first")
	}
	if text != string(old) {
		if err := atomicfile.WriteFile(r.file, []byte(text), 0o644); err != nil {
			return err
		}
	}
	if r.enable {
		return errors.Join(systemctl(r.services, "enable"), systemctl(r.startOrStop, "start"))
	}
	return systemctl(r.services, "disable")
}
