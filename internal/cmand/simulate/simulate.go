// Package simulate implements `cmand simulate`. Unlike the rest of cmand, it needs no C library.
package simulate

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"fangnetz/internal/admin/scenario"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// simulation is one run of `cmand simulate`, which shows what the cluster would do. It uses the real decision
// logic and simulates everything else.
//
// Commands come from a script or from standard input; a terminal gets a prompt. Standard output shows each
// command, the resulting decisions with their reasons, and the resulting clustat output. Errors in the input
// go to standard error. The exit status is 0 on success, 1 if a line of a script cannot be executed or the
// configuration cannot be read, and 64 for a usage error.
type simulation struct {
	config, script string
	cold, sizes    bool
	in             io.Reader
	out, errs      io.Writer

	play scenario.Script
	live cluster.Status // status of the running cluster, for --sizes
	last cluster.Status // status that was shown last
}

// Command returns the subcommand. `misused` marks an error as a mistake in the command line.
func Command(out, errs io.Writer, misused func(error) error) *cli.Command {
	s := simulation{in: os.Stdin, out: out, errs: errs}
	return &cli.Command{
		Name: "simulate", Usage: "show what the cluster would do", HideHelpCommand: true,
		UsageText: "cmand simulate [--config FILE] [--script FILE] [--cold] [--sizes]\ncmand simulate --load TRACE\n\n" +
			"Commands are read from the script or from standard input; \"help\" lists them. See cmand-simulate(8).\n\n" +
			"Example: echo 'eligibility vm:web' | cmand simulate --config next.conf",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "config", Usage: "read cluster.conf from `FILE`", Value: "/etc/cluster/cluster.conf", Destination: &s.config},
			&cli.StringFlag{Name: "script", Usage: "read commands from `FILE`", Destination: &s.script},
			&cli.BoolFlag{Name: "cold", Usage: "start with all nodes offline", Destination: &s.cold},
			&cli.BoolFlag{Name: "sizes", Usage: "take the sizes of nodes and VMs from the running cluster", Destination: &s.sizes},
			&cli.StringFlag{Name: "load", Usage: "print the migrations with which balancing answers the CPU load in the JSON file `TRACE`"},
		},
		OnUsageError: func(_ *cli.Context, err error, _ bool) error { return misused(err) },
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return misused(fmt.Errorf("unexpected argument %q", c.Args().First()))
			}
			if c.IsSet("load") {
				if len(c.LocalFlagNames()) > 1 {
					return misused(errors.New("--load takes its cluster from the trace, and cannot be combined with other options"))
				}
				return replayLoad(c.String("load"), out, errs)
			}
			if s.sizes {
				if err := s.askSizes(c); err != nil {
					return fmt.Errorf("--sizes needs a running cmand: %v", err)
				}
			}
			return s.run(c.IsSet("config"))
		},
	}
}

func (s *simulation) askSizes(c *cli.Context) (err error) {
	socket := ""
	if c.IsSet("socket") {
		socket = c.String("socket")
	}
	ctx, cancel := context.WithTimeout(c.Context, 10*time.Second)
	defer cancel()
	s.live, err = wire.New(socket).Status(ctx)
	return err
}

// run executes all commands. `named` is true if --config was given. Without --config, if the default file
// is missing, the script must begin with a configuration.
func (s *simulation) run(named bool) error {
	name := s.script
	if name != "" {
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		s.in = f
	}
	text, err := conf.ReadFile(s.config)
	switch {
	case errors.Is(err, os.ErrNotExist) && !named:
		s.play.World = &scenario.World{}
	case err != nil:
		return err
	default:
		if s.play.World, err = scenario.New(string(conf.Portable(text))); err != nil {
			return fmt.Errorf("%s: %w", s.config, err)
		}
		s.play.World.Auto = true
		s.play.World.UseSizes(s.live)
		if !s.cold {
			if err := s.begin(); err != nil {
				return err
			}
		}
	}
	s.play.World.Read = func(name string) ([]byte, error) {
		text, err := conf.ReadFile(name)
		return conf.Portable(text), err
	}
	prompt := ""
	if f, ok := s.in.(*os.File); ok && name == "" && term.IsTerminal(int(f.Fd())) {
		prompt = "simulate> "
	}
	if prompt == "" {
		// Accept scripts from Windows editors, which write UTF-16 or a byte order mark.
		s.in = transform.NewReader(s.in, unicode.BOMOverride(transform.Nop))
	}
	lines := bufio.NewScanner(s.in)
	lines.Buffer(nil, 1<<20)
	for {
		fmt.Fprint(s.out, prompt)
		if !lines.Scan() {
			break
		}
		if word := strings.TrimSpace(lines.Text()); s.play.Idle() && (word == "exit" || word == "quit") {
			break
		}
		c, answer, err := s.play.Feed(lines.Text())
		switch {
		case err != nil && prompt != "":
			_, text, _ := strings.Cut(err.Error(), ": ") // strip the line number, which is useless at a prompt
			fmt.Fprintln(s.errs, text)
		case err != nil:
			return s.at(name, err)
		case c != nil:
			if prompt == "" {
				fmt.Fprintf(s.out, "> %s\n", c)
			}
			s.show(answer)
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return s.at(name, errors.New("a line is too long: the size limit is 1 MiB"))
	}
	if err := cmp.Or(lines.Err(), s.play.End()); err != nil {
		return s.at(name, err)
	}
	if s.play.World.Manager() == nil {
		return fmt.Errorf("%s does not exist and the commands define no cluster; use --config", s.config)
	}
	return nil
}

// begin makes all nodes join at once.
func (s *simulation) begin() error {
	up := scenario.Command{Verb: "up"}
	for _, n := range s.play.World.Manager().Conf().Nodes {
		up.Args = append(up.Args, n.Name)
	}
	if len(up.Args) == 0 {
		return fmt.Errorf("%s: no clusternode", s.config)
	}
	answer, err := s.play.World.Do(up, "")
	if err != nil {
		return err
	}
	fmt.Fprintf(s.out, "> %s\n", up)
	s.show(answer)
	return nil
}

// show prints the results of a command, and the cluster status if it has changed.
func (s *simulation) show(answer string) {
	m := s.play.World.Manager()
	if m == nil {
		fmt.Fprint(s.out, answer)
		return
	}
	for _, a := range s.play.World.Actions() {
		switch a.(type) {
		case rgmanager.Probe, rgmanager.Find:
		default:
			answer = ""
			fmt.Fprintf(s.out, "  %s\n", s.play.World.Line(a))
		}
	}
	fmt.Fprint(s.out, answer)
	st := s.play.World.Status()
	if before, now := scenario.Clustat(s.last), scenario.Clustat(st); now != before {
		fmt.Fprintf(s.out, "\n%s\n", now)
	}
	s.last = st
}

func (s *simulation) at(script string, err error) error {
	return fmt.Errorf("%s: %w", cmp.Or(script, "standard input"), err)
}
