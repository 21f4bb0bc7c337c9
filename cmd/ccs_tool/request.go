package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/atomicfile"
	"fangnetz/internal/sys/getopt"
)

// options holds a subcommand's parsed options and operands.
type options struct {
	ctx      context.Context
	config   string          // file to read
	output   string          // file to write; "-" means stdout
	options  map[byte]string // maps an option letter to its argument
	operands []string        // operands
}

func (q options) has(letter byte) bool {
	_, ok := q.options[letter]
	return ok
}

// file returns the first operand, or the default input file if there is no operand.
func (q options) file() string {
	if len(q.operands) > 0 {
		return q.operands[0]
	}
	return q.config
}

// or returns the argument of an option, or the given default if the option is absent.
func (q options) or(letter byte, otherwise string) string {
	if arg, ok := q.options[letter]; ok {
		return arg
	}
	return otherwise
}

// subcommand parses the options and runs the subcommand. It stops at the first invalid option.
func (c *command) subcommand(ctx context.Context, s subcommand, args []string) int {
	q := options{ctx: ctx, config: c.conf, options: map[byte]string{}}
	for opt, err := range getopt.ParseLong(args, s.letters, s.long) {
		if err != nil {
			fmt.Fprintf(c.stderr, "%s: %v\n", s.name, err)
			return c.wrong(s)
		}
		switch {
		case opt.Letter == 'h' || opt.Letter == '?' || opt.Letter == 'C' && !c.compat.distributes:
			return c.usage(s)
		case opt.Letter == 0:
			q.operands = append(q.operands, opt.Arg)
		case strings.IndexByte(s.numbers, opt.Letter) >= 0:
			if err := number(opt.Letter, opt.Arg); err != nil {
				return c.fail(err)
			}
		}
		if opt.Letter != 0 {
			q.options[opt.Letter] = opt.Arg
		}
		if opt.Letter == '2' {
			// The option -2 of the create subcommand implies -n 2.
			q.options['n'] = "2"
		}
	}
	q.config = q.or('c', c.conf)
	q.output = q.or('o', q.config)
	if len(q.operands) < s.least || strings.ContainsFunc(s.needs, func(letter rune) bool { return !q.has(byte(letter)) }) {
		return c.wrong(s)
	}
	if s.slip(q, args).Refused(c.stderr, "ccs_tool") {
		return 1
	}
	if !s.onlyPrints() {
		getopt.Changing(c.stdout)
	}
	return s.run(c, q)
}

func (s subcommand) onlyPrints() bool {
	return strings.HasPrefix(s.name, "ls") || slices.Contains([]string{"check", "diff", "history"}, s.name)
}

// slip returns what a subcommand would ignore, if it changes anything.
func (s subcommand) slip(q options, args []string) getopt.Slip {
	if s.onlyPrints() {
		return getopt.Slip{}
	}
	overridden := getopt.Overridden(getopt.ParseLong(args, s.letters, s.long), "")
	if takesMore := slices.Contains([]string{"addfence", "addfdomain", "addvm"}, s.name) || s.name == "addnode" && q.has('f'); takesMore {
		return overridden
	}
	synopsis, _, _ := strings.Cut(strings.TrimPrefix(s.usage, "Usage: "), "\n")
	if s.name == "addnode" {
		synopsis = "ccs_tool addnode <nodename> [-f <fence device> <name>=<value>...]"
	}
	return cmp.Or(overridden, getopt.Surplus(q.operands, s.least, synopsis))
}

func (c *command) usage(s subcommand) int {
	io.WriteString(c.stderr, s.usage)
	return 0
}

// wrong prints the usage after a usage error and returns the exit status. The status is 0 for the RHCS
// subcommands, as in RHCS, and nonzero for check, diff, history, rollback and genkey.
func (c *command) wrong(s subcommand) int {
	c.usage(s)
	return s.misused
}

// number returns an error unless an option's argument is a non-negative integer.
func number(letter byte, arg string) error {
	n, err := strconv.ParseInt(strings.TrimLeft(arg, " \t\n\v\f\r"), 10, 64)
	if errors.Is(err, strconv.ErrSyntax) {
		return short(fmt.Sprintf("argument to %c (%s) is not an integer", letter, arg))
	}
	// The conversion to int32 also rejects large values that overflow into the sign bit.
	if int32(n) < 0 {
		return short(fmt.Sprintf("argument to %c cannot be negative", letter))
	}
	return nil
}

// refusal is an error in the format of most RHCS messages: "ccs_tool: ..." followed by an empty line.
type refusal string

func (r refusal) Error() string { return string(r) }

func refuse(format string, args ...any) error { return refusal(fmt.Sprintf(format, args...)) }

// short is an error that is printed as "ccs_tool: ..." without an empty line after it.
type short string

func (s short) Error() string { return string(s) }

// bare is an error that is printed without the program's name.
type bare string

func (b bare) Error() string { return string(b) }

// fail prints an error in the format that its type selects, and returns exit status 1.
func (c *command) fail(err error) int {
	switch err := err.(type) {
	case bare:
		fmt.Fprintf(c.stderr, "%s\n", err)
	case short:
		fmt.Fprintf(c.stderr, "ccs_tool: %s\n", err)
	default:
		fmt.Fprintf(c.stderr, "ccs_tool: %s\n\n", err)
	}
	return 1
}

// change applies an editing subcommand to the root element.
type change func(root conf.Element, q options) error

// edit changes the file that q names and saves it. It increments config_version before it applies the
// change (docs/dev/rhcs/ccs_tool.md, "Common rules of the editing commands").
func (c *command) edit(q options, change change) int {
	for _, word := range q.operands {
		if !conf.ValidValue(word) {
			return c.fail(refuse("%q cannot be written as XML", word))
		}
	}
	for _, arg := range q.options {
		if !conf.ValidValue(arg) {
			return c.fail(refuse("%q cannot be written as XML", arg))
		}
	}
	if status := c.rewrite(q, change); status != 0 {
		return status
	}
	c.propagate(q)
	return 0
}

// rewrite reads, changes and saves the file while holding its lock.
func (c *command) rewrite(q options, change change) int {
	if q.config != "-" {
		unlock, err := atomicfile.Lock(q.ctx, q.config)
		if err != nil {
			return c.fail(short(err.Error()))
		}
		defer unlock()
	}
	inPlace := q.config == q.output && q.config != "-"
	var before []byte
	if inPlace {
		before, _ = conf.ReadFile(q.config) // command.open below reports any read error
	}
	draft, status := c.open(q.config)
	if draft == nil {
		return status
	}
	old, _ := draft.Root().Attr("config_version")
	if err := conf.CheckRaise(old); err != nil {
		return c.fail(short(err.Error()))
	}
	if !draft.Bump() {
		return c.fail(refuse(`Can't find "config_version" in config file`))
	}
	if err := change(draft.Root(), q); err != nil {
		return c.fail(err)
	}
	if inPlace {
		if err := conf.Unchanged(q.config, before); err != nil {
			return c.fail(short(err.Error()))
		}
	}
	return c.save(draft, q.output)
}

// open parses the file at path, where "-" means stdin. On failure, it prints the error and returns nil
// and the exit status.
func (c *command) open(path string) (*conf.Editor, int) {
	text, err := c.read(path)
	if errors.Is(err, conf.ErrTooLarge) {
		return nil, c.fail(short(err.Error()))
	}
	if errors.Is(err, syscall.EISDIR) {
		// Imitate libxml2, which RHCS used: it opens a directory and treats it as an empty file.
		fmt.Fprintln(c.stderr, "I/O error : Is a directory")
		text, err = nil, nil
	}
	if err != nil {
		fmt.Fprintf(c.stderr, "I/O warning : failed to load external entity \"%s\"\n", path)
		return nil, c.fail(refuse("Error: unable to parse requested configuration file"))
	}
	draft, err := conf.Edit(path, text)
	if err != nil {
		io.WriteString(c.stderr, conf.Complaints(path, text, err))
		return nil, c.fail(refuse("Error: unable to parse requested configuration file"))
	}
	return draft, 0
}

func (c *command) read(path string) ([]byte, error) {
	if path == "-" {
		return conf.Read(c.stdin)
	}
	return conf.ReadFile(path)
}

// save writes the edited configuration to path, where "-" means stdout.
func (c *command) save(draft *conf.Editor, path string) int {
	text := draft.Bytes()
	if path == "-" {
		if _, err := c.stdout.Write(text); err != nil {
			return c.fail(short("Error writing new config file " + path))
		}
		return 0
	}
	err := atomicfile.Save(path, text)
	if _, ok := err.(*atomicfile.BackupError); ok {
		return c.fail(refuse("Can't move old config file out of the way"))
	}
	if err != nil {
		// RHCS printed the error twice, because libxml2 tries the name both as a URI and literally.
		text := wire.SystemError(err)
		fmt.Fprintf(c.stderr, "I/O error : %s\nI/O error : %s\n", text, text)
		return c.fail(short("Error writing new config file " + path))
	}
	return 0
}

// propagate runs the equivalent of ccs_tool update on the written file, if the emulated release did so after an
// edit. It does this if the file was edited in place without -C, or if -F is given. A failure is printed
// but does not affect the exit status (docs/dev/rhcs/ccs_tool.md, "RHEL 5: differences in editing").
func (c *command) propagate(q options) {
	if !c.compat.distributes || !q.has('F') && (q.has('C') || q.output != q.config) {
		return
	}
	fmt.Fprintln(c.stdout, "running ccs_tool update...")
	if problem := c.push(q.ctx, q.output); problem != "" {
		fmt.Fprintln(c.stderr, problem)
	}
}
