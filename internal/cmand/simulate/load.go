package simulate

import (
	"fmt"
	"io"
	"os"

	"fangnetz/internal/admin/scenario"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

const maxTraceSize = 256 << 20

// replayLoad implements `cmand simulate --load`. Standard output has only the migrations, for scripts.
func replayLoad(file string, out, errs io.Writer) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxTraceSize+1))
	if err != nil {
		return err
	}
	if len(data) > maxTraceSize {
		return fmt.Errorf("%s exceeds the size limit of %d MiB", file, maxTraceSize>>20)
	}
	trace, err := scenario.ParseTrace(data)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	without, err := trace.Replay("off")
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	with, err := trace.Replay(conf.BalanceAuto)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	for _, m := range with.Migrations {
		if _, err := fmt.Fprintln(out, m.At, m.VM, m.Node); err != nil {
			return err
		}
	}
	fmt.Fprintf(errs, "%s; %.0f node-minutes above 90%% of the CPUs, and %.0f without balancing\n",
		cluster.Plural(len(with.Migrations), "migration"), with.Overload.Minutes(), without.Overload.Minutes())
	return nil
}
