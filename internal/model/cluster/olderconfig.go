package cluster

import "fmt"

// OlderConfig reports that a node's cluster.conf has a lower config_version than one that has been active there.
type OlderConfig struct {
	File    string `json:"file"`
	Version int    `json:"version"`
	// Newer is the active version or, with Booted, the one that was active before. Copy is the file that has it.
	Newer int    `json:"newer_version"`
	Copy  string `json:"copy"`
	// Booted is set if the node has started on the older file.
	Booted bool `json:"booted,omitempty"`
}

// Active returns the version that was active when the node made the report.
func (o OlderConfig) Active() int {
	if o.Booted {
		return o.Version
	}
	return o.Newer
}

// Describe returns a sentence without its full stop.
func (o OlderConfig) Describe(node string) string {
	if o.Booted {
		return fmt.Sprintf("%s has started on version %d of cluster.conf, which has undone the changes up to version %d; that version is kept there in %s",
			node, o.Version, o.Newer, o.Copy)
	}
	return fmt.Sprintf("cluster.conf on %s has version %d, but version %d is active; a start of the whole cluster would undo the changes", node, o.Version, o.Newer)
}

// Remedy returns the command that brings the newer version back.
func (o OlderConfig) Remedy(node string) string {
	if o.Booted {
		return fmt.Sprintf("ssh %s ccs_tool rollback %d", ShellWord(node), o.Newer)
	}
	return "ssh " + ShellWord(node) + " cp " + ShellWord(ShellWord(o.Copy)) + " " + ShellWord(ShellWord(o.File))
}
