package wire

import (
	"context"
	"sync"

	"fangnetz/internal/model/alarm"
)

// Facts asks for all that the list of alarms needs. The error is that of the status, and is also in the facts.
func (c *Client) Facts(ctx context.Context) (f alarm.Facts, err error) {
	var wg sync.WaitGroup
	wg.Go(func() {
		if report, err := c.Protection(ctx); err != nil {
			f.NoReport = SystemError(err)
		} else {
			f.Report = &report
		}
	})
	f.Status, err = c.Status(ctx)
	wg.Wait()
	if mayHaveExited := err == nil && f.Report == nil && ctx.Err() == nil; mayHaveExited {
		f.Status, err = c.Status(ctx)
	}
	if err != nil {
		f.NoStatus = SystemError(err)
	}
	return f, err
}
