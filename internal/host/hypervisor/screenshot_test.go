package hypervisor

import (
	"bytes"
	"image"
	"image/png"
	"math/rand/v2"
	"os"
	"testing"
	"time"
)

func TestScreenshotIsBounded(t *testing.T) {
	noise := image.NewGray(image.Rect(0, 0, 800, 600))
	rand.NewChaCha8([32]byte{}).Read(noise.Pix)
	var large bytes.Buffer
	if err := png.Encode(&large, noise); err != nil || large.Len() <= maxScreenshot {
		t.Fatalf("the test image has %d bytes, %v", large.Len(), err)
	}
	small, err := shrinkImage(large.Bytes())
	size, format, _ := image.DecodeConfig(bytes.NewReader(small))
	if err != nil || len(small) > maxScreenshot || format != "jpeg" || size.Width != 800 {
		t.Errorf("shrinkImage = %d bytes of %s, %d wide, %v", len(small), format, size.Width, err)
	}
	if _, err := shrinkImage(large.Bytes()[:maxScreenshot+1]); err == nil {
		t.Error("shrinkImage accepts a truncated image")
	}
}

func TestOnlyTheNewestScreenshotsAreKept(t *testing.T) {
	dir := t.TempDir()
	for i := range int64(keptScreenshots + 2) {
		if _, err := keepImage(dir, []byte("\x89PNG\r\n\x1a\n"), time.Unix(i, 0)); err != nil {
			t.Fatal(err)
		}
	}
	if kept, _ := os.ReadDir(dir); len(kept) != keptScreenshots || kept[0].Name() != "19700101T000002Z.png" {
		t.Errorf("kept %v; want all but the first two", kept)
	}
}
