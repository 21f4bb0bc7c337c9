package wire

import (
	"context"
	"net/url"
	"strconv"
	"time"
)

// ConfigBackend is the part of [Backend] that tells of configurations.
type ConfigBackend interface {
	// Config is the text of the configuration of that version, 0 being the
	// one in force. It holds passwords.
	Config(ctx context.Context, version int) (ConfigText, error)
	// ConfigHistory lists the configurations that were in force on this node,
	// the latest last.
	ConfigHistory(ctx context.Context) ([]ConfigEntry, error)
	// Objections say what an update to a text without mistakes would be refused for, as
	// this node sees the cluster now.
	Objections(ctx context.Context, text []byte) ([]string, error)
}

// ConfigText is a whole cluster.conf.
type ConfigText struct {
	Version int    `json:"version"`
	Text    []byte `json:"text"` // in any encoding
}

// ConfigEntry is one configuration that was, or is, in force.
type ConfigEntry struct {
	Version  int    `json:"version"`
	Since    int64  `json:"since"`          // when it came into force here, seconds since the epoch
	Node     string `json:"node,omitempty"` // where it was pushed; empty: not known, as at the start of cmand
	Size     int    `json:"size"`           // bytes
	Nodes    int    `json:"nodes"`          // how many it has
	Services int    `json:"services"`       // likewise
	// Changes say what it changed, without any password; of many the first few.
	Changes []string `json:"changes,omitempty"`
	More    int      `json:"more,omitempty"` // changes beyond these
}

// Config asks for the configuration of that version, 0 being the one in force.
func (c *Client) Config(ctx context.Context, version int) (ConfigText, error) {
	path := ConfigPath
	if version != 0 {
		path += "?" + url.Values{"version": {strconv.Itoa(version)}}.Encode()
	}
	return askWithin[ConfigText](ctx, c, queryTime, "GET", path, nil)
}

// Objections asks what speaks against an update.
func (c *Client) Objections(ctx context.Context, text []byte) ([]string, error) {
	return askWithin[[]string](ctx, c, time.Minute, "POST", ConfigPath, text)
}

// ConfigHistory asks for the configurations that were in force, the latest
// last.
func (c *Client) ConfigHistory(ctx context.Context) ([]ConfigEntry, error) {
	return askWithin[[]ConfigEntry](ctx, c, queryTime, "GET", HistoryPath, nil)
}
