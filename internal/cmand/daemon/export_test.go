package daemon

import "context"

// HangLoop keeps the loop busy until that channel is closed.
func (d *Daemon) HangLoop(ctx context.Context, until <-chan struct{}) {
	d.query(ctx, func() { <-until })
}
