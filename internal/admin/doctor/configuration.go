package doctor

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strconv"

	"fangnetz/internal/admin/confcheck"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// severity converts the severity of a cluster.conf fault to that of a finding.
func severity(s conf.Severity) string {
	switch s {
	case conf.Error, conf.Unpushable:
		return cluster.FoundError
	case conf.Warning:
		return cluster.FoundWarning
	}
	return cluster.FoundAdvice
}

// configuration checks the cluster.conf on this node's disk, as ccs_tool check does.
func configuration(_ context.Context, h *host, out *notes) error {
	text, err := conf.ReadFile(h.path(h.File))
	if err != nil {
		return err
	}
	doc, err := conf.Parse(h.File, text)
	if err != nil {
		return err
	}
	c, faults := doc.Config()
	if active, err := conf.Parse(h.File, h.ActiveText); err == nil {
		faults = faults.Since(active.Check())
	}
	for _, f := range slices.Concat(faults, doc.Advice(), confcheck.MissingPrograms(doc, c)) {
		out.report(severity(f.Severity), "ccs_tool check "+h.File, f.Position()+": "+f.Message)
	}
	out.fact("configuration", "config_version", strconv.Itoa(c.Version))
	out.fact("text", "version "+strconv.Itoa(c.Version), digest(text))
	return nil
}

// modes reports unsafe file permissions, such as those of cluster.conf and of root's SSH keys.
func modes(_ context.Context, h *host, out *notes) error {
	for _, exposed := range h.Conf.ExposedFiles(h.path(h.File), h.path(h.Home)) {
		out.warn("chmod "+exposed.Mode+" "+cluster.ShellWord(exposed.Path), "%s", exposed.Warning)
	}
	return nil
}

// ringKey checks the corosync authentication key, which keeps other hosts out of the cluster.
func ringKey(_ context.Context, h *host, out *notes) error {
	if len(h.Conf.Nodes) < 2 {
		return nil
	}
	waits := h.exists(h.KeyFile + conf.PendingKeySuffix)
	if exposure := h.Conf.Exposure(h.exists(h.KeyFile), waits); exposure != "" {
		out.advise("ccs_tool genkey", "%s", exposure)
	}
	kept := ""
	text, err := os.ReadFile(h.path(h.KeyFile))
	switch {
	case err == nil:
		kept = digest(text)
	case !os.IsNotExist(err) || h.Conf.KeyFile != "":
		out.fault("ls -l "+h.KeyFile+"; scp OTHERNODE:"+h.KeyFile+" "+h.KeyFile, "cannot read the corosync authentication key: %v", err)
		return nil
	}
	out.fact("ring key", "key", kept)
	return nil
}

// agents reports missing fence agents, missing programs that they need, and attributes that they do not
// support.
func agents(_ context.Context, h *host, out *notes) error {
	for _, f := range fence.Findings(h.Conf, h.Metadata) {
		out.report(severity(f.Severity), cmp.Or(f.Command, "ccs_tool check"), f.Message)
	}
	return nil
}
