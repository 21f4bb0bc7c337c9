package app

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/urfave/cli/v2"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/damage"
	"fangnetz/internal/host/hypervisor"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/atomicfile"
	"fangnetz/internal/sys/getopt"
)

// recordCommand is `cmand record`, which manages VM records: the definition, disk chains, UEFI variables, TPM
// state and snapshot metadata that the cluster stores for each VM. Only its subcommand restore needs a running
// daemon.
func recordCommand(p *paths, stdout io.Writer) *cli.Command {
	files := func() vmrecord.Files { return vmrecord.InStateDir(p.stateDir, atomicfile.Disk{}) }
	list := recordSubcommand("list", "VM", "list this node's copies of a VM's record", func(_ *cli.Context, service string) error {
		return listRecords(stdout, files(), service)
	})
	show := recordSubcommand("show", "VM ID", "print the libvirt definition in a copy", func(c *cli.Context, service string) error {
		stored, err := vmrecord.Read(files(), service, c.Args().Get(1))
		fmt.Fprint(stdout, stored.Definition)
		return err
	})
	restore := recordSubcommand("restore", "VM ID", "make a copy the newest record of a stopped VM", func(c *cli.Context, service string) error {
		getopt.Changing(stdout)
		req := wire.RestoreRecord{Service: service, Copy: c.Args().Get(1),
			KeepDisks: c.Bool("keep-disks"), ForgetDisks: c.Bool("forget-disks"), MovedDisks: c.Bool("moved-disks")}
		answer, err := wire.New(p.socket).RestoreRecord(c.Context, req)
		switch {
		case err != nil:
			return fmt.Errorf("the request to cmand failed: %s", wire.SystemError(err))
		case answer.Result != cluster.Success:
			return fmt.Errorf("cannot restore the record of %s: %s", service, cmp.Or(answer.Problem, answer.Result.String()))
		}
		fmt.Fprintf(stdout, "Restored %s from %s. The next start uses it.\n", service, req.Copy)
		return nil
	})
	restore.Flags = []cli.Flag{
		&cli.BoolFlag{Name: "keep-disks", Usage: "keep the VM's present disks and snapshots, as after you have written a backup to them"},
		&cli.BoolFlag{Name: "forget-disks", Usage: "use the disks in the definition, even if the VM last ran on others"},
		&cli.BoolFlag{Name: "moved-disks", Usage: "accept replaced devices and backing files, a newer overlay, and local files in the place of shared disks"},
	}
	dismiss := recordSubcommand("dismiss", "VM", "end this node's alarm about the data of a VM", func(_ *cli.Context, service string) error {
		getopt.Changing(stdout)
		dismissed, err := (&damage.Reports{StateDir: p.stateDir}).Dismiss(service)
		if err != nil || len(dismissed) == 0 {
			return cmp.Or(err, fmt.Errorf("this node has stored no report about the data of %s; the alarm names its node", service))
		}
		for _, d := range dismissed {
			fmt.Fprintf(stdout, "Dismissed: %s\n", d.Text)
		}
		return nil
	})
	paths := recordSubcommand("paths", "VM", "list the files that a backup needs besides the disks, the record first", func(_ *cli.Context, service string) error {
		stored, err := vmrecord.Read(files(), service, vmrecord.Current)
		if err != nil {
			return err
		}
		fmt.Fprintln(stdout, files().Path(service, vmrecord.Current))
		for _, path := range hypervisor.SharedStateFiles(stored.Record) {
			fmt.Fprintln(stdout, path)
		}
		return nil
	})
	paths.Hidden = true // for vm-backup
	return &cli.Command{
		Name: "record", Usage: "list, show and restore the stored generations of a VM", HideHelpCommand: true,
		Description: "Example:\n  cmand record restore vm:web definition-3",
		Subcommands: []*cli.Command{list, show, restore, dismiss, paths}, OnUsageError: list.OnUsageError,
		Action: func(*cli.Context) error {
			return usageError{errors.New("usage: cmand record list|show|restore|dismiss VM [ID]")}
		},
	}
}

func recordSubcommand(name, operands, usage string, run func(c *cli.Context, service string) error) *cli.Command {
	return &cli.Command{
		Name: name, ArgsUsage: operands, Usage: usage, HideHelpCommand: true,
		OnUsageError: func(_ *cli.Context, err error, _ bool) error { return usageError{err} },
		Action: func(c *cli.Context) error {
			if c.NArg() != len(strings.Fields(operands)) {
				return usageError{fmt.Errorf("usage: cmand record %s [OPTIONS] %s", name, operands)}
			}
			return run(c, "vm:"+strings.TrimPrefix(c.Args().First(), "vm:"))
		},
	}
}

func listRecords(stdout io.Writer, files vmrecord.Files, service string) error {
	copies, err := vmrecord.Copies(files, service)
	if len(copies) == 0 {
		return cmp.Or(err, fmt.Errorf("this node has no record of %s", service))
	}
	w := tabwriter.NewWriter(stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "ID\tGENERATION\tNODE ID\tMODIFIED\tCONTENT")
	orDash := func(known bool, text string) string {
		if known {
			return text
		}
		return "-"
	}
	for _, c := range copies {
		v := c.Version
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", c.ID, orDash(!v.IsZero(), fmt.Sprint(v.Generation)), orDash(v.Holder != 0, v.Holder.String()),
			orDash(v.Modified != 0, time.UnixMilli(v.Modified).Format(time.DateTime)), recordContent(c.Record))
	}
	return errors.Join(err, w.Flush())
}

func recordContent(r vmrecord.Record) string {
	parts := []string{"definition"}
	if r.NVRAM.Exists() {
		parts = append(parts, "uefi")
	}
	if r.TPM.Exists() {
		parts = append(parts, "tpm")
	}
	if !r.Empty() {
		parts = append(parts, fmt.Sprintf("snapshots=%d checkpoints=%d", len(r.Snapshots), len(r.Checkpoints)))
	}
	for _, d := range r.Disks {
		if kind := r.Storage[d.Source].Kind; kind != "" {
			parts = append(parts, d.Target+":"+string(kind))
		}
		if id := r.Storage[d.Source].Device; id != "" {
			parts = append(parts, d.Target+"@"+strings.Join(strings.Fields(string(id)), "_"))
		}
	}
	for _, d := range r.Disks {
		parts = append(parts, d.Target+"="+d.Source)
	}
	return strings.Join(parts, " ")
}

// storedRecord reads this node's record of a VM without the daemon. If a definition file from protocol
// version 9 (release 0.2) exists, it is newer than the record and replaces the record's definition.
func storedRecord(p paths, svc conf.Service) (vmrecord.Copy, error) {
	stored, err := vmrecord.Read(vmrecord.InStateDir(p.stateDir, atomicfile.Disk{}), svc.FullName(), vmrecord.Current)
	if legacy, _ := os.ReadFile(filepath.Join(p.stateDir, "definitions", filepath.Base(svc.Name)+".xml")); len(legacy) > 0 {
		stored.Definition = string(legacy)
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return stored, err
}

// nextStart returns the XML from which the cluster would start a VM on this node, if any, and how
// its disks differ from the VM's definition.
func nextStart(p paths, svc conf.Service) (text string, differences []string, err error) {
	file, fileErr := hypervisor.FileDefinition(svc)
	stored, err := storedRecord(p, svc)
	if text, err = cmp.Or(file.Text, stored.Definition), cmp.Or(fileErr, err); err != nil || len(stored.Disks)+len(stored.Drives) == 0 {
		return text, nil, err
	}
	domain, err := domxml.Open(text)
	if err != nil {
		return "", nil, err
	}
	record, err := stored.ForFile(file, 0) // node 0: assume that the VM last ran on another node, as in a failover
	if err != nil || record.File.Other {
		return text, nil, err
	}
	// Do not resolve symbolic links, because that could hang on storage that has not been probed.
	differences, err = record.Apply(domain, vmrecord.Unresolved)
	return domain.String(), differences, err
}
