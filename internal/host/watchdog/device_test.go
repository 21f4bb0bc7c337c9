package watchdog

import (
	"math"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestDeviceIsPettedTwiceInEachTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file, err := os.Create(filepath.Join(t.TempDir(), "watchdog"))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		const timeout = time.Minute
		d, err := arm(file.Name(), timeout, func(text string, _ ...any) { t.Error(text) })
		if err != nil {
			t.Fatal(err)
		}
		defer d.disarm()
		d.until.Store(math.MaxInt64) // allow reads the real clock
		var pets int64
		for range 10 {
			time.Sleep(timeout / 2)
			synctest.Wait()
			info, err := file.Stat()
			if err != nil || info.Size() == pets {
				t.Fatalf("no keepalive for %v after %d keepalives: %v", timeout/2, pets, err)
			}
			pets = info.Size()
		}
	})
}
