package lab

import (
	"context"
	"errors"
	"path/filepath"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/admin/setup"
	"fangnetz/internal/admin/witness"
)

// Witness is the path of the file that AddWitness creates.
const Witness = SharedDir + "/witness"

// AddWitness gives a pair of namespace hosts a blank witness. It returns their cluster.conf as ccs --setwitness would
// change it: with the witness and fence_watchdog, without two_node and the fence delay, and with the next
// config_version. See also [Host.AddWatchdog].
func (l *Lab) AddWitness(ctx context.Context, text string) (string, error) {
	c, err := backup.Load([]byte(text))
	if err != nil {
		return "", err
	}
	next, err := setup.WithWitness([]byte(text), Witness)
	if err != nil {
		return "", err
	}
	owner := witness.Owner{Cluster: c.Name, Nodes: []string{c.Nodes[0].Name, c.Nodes[1].Name}}
	create := witness.Request{Op: witness.Create, Path: filepath.Join(sharedImages, filepath.Base(Witness)), Owner: owner}
	if problem := (witness.Host{}).Do(ctx, create).Problem; problem != "" {
		return "", errors.New(problem)
	}
	if next == nil {
		return text, nil
	}
	return string(next), nil
}
