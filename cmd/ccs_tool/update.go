package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// update activates file on all nodes and prints the result (docs/dev/rhcs/ccs_tool.md, "RHEL 5: update").
func (c *command) update(ctx context.Context, file string) int { return c.end(c.push(ctx, file)) }

// end prints the result of an update and returns the exit status. An empty problem means success.
func (c *command) end(problem string) int {
	if problem != "" {
		fmt.Fprintf(c.stderr, "%s\n\nFailed to update config file.\n", problem)
		return 1
	}
	fmt.Fprint(c.stdout, "\nUpdate complete.\n")
	return 0
}

// push sends file to cmand. It returns an error message in RHCS's wording, or "" on success.
func (c *command) push(ctx context.Context, file string) string {
	path, err := filepath.Abs(file)
	if err != nil {
		return "Unable to get the current working directory."
	}
	st, err := c.client.Status(ctx)
	if err != nil {
		return "Unable to connect to the CCS daemon: " + wire.SystemError(err)
	}
	text, err := conf.ReadFile(path)
	if err != nil && c.compat.distributes && !errors.Is(err, conf.ErrTooLarge) {
		return fmt.Sprintf("I/O warning : failed to load external entity \"%s\"\nUnable to parse %s", path, path)
	}
	if err != nil {
		return fmt.Sprintf("%s: %s\nUnable to parse %s", file, wire.SystemError(err), path)
	}
	if problem := c.flaws(file, path, text); problem != "" {
		return problem
	}
	base := ""
	if c.force {
		base = strconv.Itoa(st.Cluster.ConfigVersion)
	}
	return c.send(ctx, base, file, path, text)
}

// send asks cmand to activate the configuration text on all nodes. It returns an error message, or "" on
// success. Errors that have a position use `file` as the file name; errors about the whole text use `path`.
func (c *command) send(ctx context.Context, base, file, path string, text []byte) string {
	answer, err := c.client.UpdateFrom(ctx, base, file, text)
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok {
		return "cmand refused the request: " + refusal.Message
	}
	if err != nil {
		// This message has no RHCS equivalent, because the RHCS tool contacted each node itself.
		return fmt.Sprintf("No answer from the CCS daemon: %s\nThe update may or may not have been made.", wire.SystemError(err))
	}
	if c.verbose {
		c.rounds(ctx, answer)
	}
	return c.outcome(path, answer)
}

// rounds prints the online members for verbose output, once for each phase that the update reached. The first
// phase stores the configuration, and the second activates it.
func (c *command) rounds(ctx context.Context, answer wire.UpdateAnswer) {
	lost := wire.LostRace(answer.From, answer.To, 0)
	rounds := 0
	switch before, _, _ := strings.Cut(lost, "\n"); {
	case len(answer.Faults) == 0 && answer.Problem == "", strings.HasPrefix(answer.Problem, before):
		rounds = 2
	case len(answer.Nodes) > 0:
		rounds = 1
	}
	st, err := c.client.Status(ctx)
	if err != nil {
		return
	}
	addresses := map[cluster.NodeID][]string{}
	// If this request fails, the nodes are printed without their addresses.
	if m, err := c.client.Membership(ctx); err == nil {
		for _, v := range m.Nodes {
			addresses[v.ID] = v.Addresses
		}
	}
	for range rounds {
		for _, m := range st.Members {
			if !m.Online || m.ID == 0 {
				continue
			}
			fmt.Fprintf(c.stdout, "Processing node: %s\n", m.Name)
			if found := addresses[m.ID]; len(found) > 0 {
				family := "ipv4"
				if strings.Contains(found[0], ":") {
					family = "ipv6"
				}
				fmt.Fprintf(c.stdout, " family: %s\n address: %s\n", family, found[0])
			}
		}
	}
}

// flaws returns the RHCS 2.x error message for malformed XML or an invalid config_version, or "" if there is no
// such error. Unless that release is emulated, it always returns "" and leaves the checks to cmand.
func (c *command) flaws(file, path string, text []byte) string {
	if !c.compat.distributes {
		return ""
	}
	draft, err := conf.Edit(path, text)
	if err != nil {
		return conf.Complaints(path, text, err) + "Unable to parse " + path
	}
	version, ok := draft.Root().Attr("config_version")
	switch {
	case !ok || draft.Root().Name() != "cluster":
		return "Error while retrieving config_version.\nUnable to get the config_version from " + file
	case version == "":
		return "Unable to get the config_version from " + file
	case strings.Trim(version, "0123456789") != "":
		return "config_version is not a valid integer.\nUnable to get the config_version from " + file
	}
	return ""
}

// outcome prints cmand's answer and returns an error message, or "" on success. On stderr, it lists the
// members that did not accept the new version, whether or not the update failed.
func (c *command) outcome(path string, answer wire.UpdateAnswer) string {
	for _, warning := range append(answer.Warnings, answer.UndoWarnings()...) {
		fmt.Fprintln(c.stderr, warning)
	}
	for _, n := range answer.Nodes {
		fmt.Fprintf(c.stderr, "Unable to send msg to %s: %s\n", n.Node, n.Problem)
	}
	switch {
	case len(answer.Faults) > 0:
		return fmt.Sprintf("Unable to parse %s\n%s", path, strings.Join(answer.Faults, "\n"))
	case answer.Problem != "":
		return strings.TrimRight(answer.Problem, "\n")
	}
	fmt.Fprintf(c.stdout, "Config file updated from version %d to %d\n", answer.From, answer.To)
	return ""
}
