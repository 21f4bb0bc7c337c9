package qdiskd

import (
	"encoding/json"
	"log/slog"
	"os"

	"fangnetz/internal/sys/atomicfile"
)

// pairedFormat is the version of pairedFile.
const pairedFormat = 1

// pairedFile records on which witness this node has seen its peer (qdisk.Election.Paired).
type pairedFile struct {
	Format  int
	Witness string
}

// readPaired returns the stored witness, or "" if there is none. The node must then see its peer again.
func readPaired(path string) string {
	var f pairedFile
	text, _ := os.ReadFile(path)
	if json.Unmarshal(text, &f) != nil || f.Format != pairedFormat {
		return ""
	}
	return f.Witness
}

// storePaired returns a function that stores a witness in the background, because the event loop must not wait for
// the system disk. The latest value wins.
func storePaired(path string, log *slog.Logger) func(witness string) {
	latest := make(chan string, 1)
	go func() {
		for witness := range latest {
			text, _ := json.Marshal(pairedFile{pairedFormat, witness}) // it cannot fail for this type
			if err := atomicfile.WriteFile(path, append(text, '\n'), 0o644); err != nil {
				log.Warn("cannot save that all nodes use this witness; it will not count if this node boots while another is down", "err", err)
			}
		}
	}()
	return func(witness string) {
		select {
		case <-latest:
		default:
		}
		latest <- witness
	}
}
