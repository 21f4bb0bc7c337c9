package wire

import (
	"context"
	"net/url"
	"strconv"
	"time"
)

// ConfigBackend is the part of [Backend] that answers queries about configurations.
type ConfigBackend interface {
	// Config returns the given version of the configuration; 0 means the active one. The text can
	// contain passwords.
	Config(ctx context.Context, version int) (ConfigText, error)
	// ConfigHistory lists the configurations that have been active on this node, oldest first.
	ConfigHistory(ctx context.Context) ([]ConfigEntry, error)
	// Objections returns the reasons why cmand would refuse to activate the given cluster.conf, which must be
	// valid. The reasons are based on this node's current view of the cluster.
	Objections(ctx context.Context, text []byte) ([]string, error)
}

// ConfigText is a whole cluster.conf.
type ConfigText struct {
	Version int    `json:"version"`
	Text    []byte `json:"text"` // raw bytes of the file, in any character encoding
}

// ConfigEntry describes the active configuration or an earlier one.
type ConfigEntry struct {
	Version  int    `json:"version"`
	Since    int64  `json:"since"`          // activation time on this node, in Unix seconds
	Node     string `json:"node,omitempty"` // node that submitted it; empty if unknown, as at cmand startup
	Size     int    `json:"size"`           // bytes
	Nodes    int    `json:"nodes"`          // number of nodes
	Services int    `json:"services"`       // number of services
	// Changes describes the differences from the previous version, without passwords. A long list is
	// truncated.
	Changes []string `json:"changes,omitempty"`
	More    int      `json:"more,omitempty"` // number of changes omitted from Changes
}

// Config returns the given version of the configuration; 0 means the active one.
func (c *Client) Config(ctx context.Context, version int) (ConfigText, error) {
	path := ConfigPath
	if version != 0 {
		path += "?" + url.Values{"version": {strconv.Itoa(version)}}.Encode()
	}
	return askWithin[ConfigText](ctx, c, queryTime, "GET", path, nil)
}

// Objections returns the reasons why cmand would refuse to activate the given cluster.conf.
func (c *Client) Objections(ctx context.Context, text []byte) ([]string, error) {
	return askWithin[[]string](ctx, c, time.Minute, "POST", ConfigPath, text)
}

// ConfigHistory lists the configurations that have been active, oldest first.
func (c *Client) ConfigHistory(ctx context.Context) ([]ConfigEntry, error) {
	return askWithin[[]ConfigEntry](ctx, c, queryTime, "GET", HistoryPath, nil)
}
