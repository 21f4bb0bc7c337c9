package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"fangnetz/internal/admin/setup"
)

const maxPasswordFile = 64 << 10

// newNodes parses the operands that name nodes and their BMCs, and gets the passwords.
func (c *command) newNodes(operands []string) (nodes []*setup.Node, err error) {
	if c.q.has("password") {
		return nil, errors.New("other users can read a command line, so -p is not accepted; use the prompt or --password-file")
	}
	var problems []error
	for _, operand := range operands {
		n, err := setup.ParseNode(operand, c.q.asked["bmc-user"])
		if err == nil && !n.HasBMC() && !c.q.has("no-bmc") {
			err = fmt.Errorf("%q lacks the address of the BMC; write NODE=BMC%s", operand, c.noBMCHint())
			if network, given := c.q.asked["second-link"]; given && network == "" {
				err = fmt.Errorf("%w; the argument of --second-link is a network, such as 192.168.10.0/24", err)
			}
		}
		nodes, problems = append(nodes, &n), append(problems, err)
	}
	managed := withBMC(nodes)
	switch err := errors.Join(problems...); {
	case err != nil:
		return nil, err
	case c.q.has("no-bmc") && len(managed) == len(nodes):
		return nil, errors.New("--no-bmc is for nodes that are named without =BMC, and there is none")
	case len(managed) == 0 && c.q.has("redfish"):
		return nil, errors.New("--redfish needs the address of a BMC; write NODE=BMC")
	case len(managed) == 0:
		return nodes, nil
	}
	var subjects []string
	for _, n := range managed {
		n.Redfish, n.Insecure = c.q.has("redfish"), c.q.has("ssl-insecure")
		subjects = append(subjects, n.User+" on the BMC "+n.BMC())
	}
	passwords, err := c.passwords(subjects)
	for i, password := range passwords {
		managed[i].Password = password
	}
	return nodes, err
}

func (c *command) noBMCHint() string {
	if c.q.has("addbmc") {
		return ""
	}
	return ", or add --no-bmc to fence it by its watchdog alone"
}

func withBMC(nodes []*setup.Node) []*setup.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *setup.Node) bool { return !n.HasBMC() })
}

// passwords returns one password for each subject, from --password-file or else from the terminal.
func (c *command) passwords(subjects []string) (list []string, err error) {
	file, given := c.q.asked["password-file"]
	if given {
		list, err = c.readPasswords(file)
	} else {
		list, err = c.promptPasswords(subjects)
	}
	switch {
	case err != nil:
		return nil, err
	case len(list) != 1 && len(list) != len(subjects):
		return nil, fmt.Errorf("%s has %d lines; it needs one password, or one for each BMC", file, len(list))
	}
	for i := range subjects {
		if i == len(list) {
			list = append(list, list[0])
		}
		if !setup.ValidCredential(list[i]) {
			return nil, fmt.Errorf("the password of %s is empty, is in quotes, begins or ends with a space, or has a control character", subjects[i])
		}
	}
	return list, nil
}

func (c *command) readPasswords(file string) ([]string, error) {
	from := c.stdin
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		from = f
	}
	data, err := io.ReadAll(io.LimitReader(from, maxPasswordFile))
	text := strings.ReplaceAll(strings.TrimPrefix(string(data), "\uFEFF"), "\r\n", "\n")
	return strings.Split(strings.TrimRight(text, "\n"), "\n"), err
}

func (c *command) promptPasswords(subjects []string) (list []string, err error) {
	f, ok := c.stdin.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return nil, errors.New("there is no terminal on which to ask for the password; use --password-file")
	}
	for i, subject := range subjects {
		if i > 0 {
			subject += " (Enter repeats the last one)"
		}
		fmt.Fprintf(c.stderr, "Password of %s: ", subject)
		typed, err := term.ReadPassword(int(f.Fd()))
		if fmt.Fprintln(c.stderr); err != nil {
			return nil, err
		}
		if list = append(list, string(typed)); i > 0 && len(typed) == 0 {
			list[i] = list[i-1]
		}
	}
	return list, nil
}
