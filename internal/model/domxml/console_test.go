package domxml

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestVNCIsFoundAmongOtherDisplays(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		kinds := []string{"spice", "vnc", "egl-headless", "dbus"}
		random.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
		kinds = kinds[:random.IntN(len(kinds)+1)]
		text := "<domain><metadata><graphics type='vnc'/></metadata><devices>"
		for _, kind := range kinds {
			text += "<video/><graphics type='" + kind + "' keymap='of-" + kind + "'/>"
		}
		text += "</devices></domain>"
		want := VNC{slices.Index(kinds, "vnc"), "of-vnc"}
		if got, ok := VNCOf(text); ok != (want.Index >= 0) || ok && got != want {
			t.Errorf("VNCOf(%s) = %v, %v; want %v", text, got, ok, want)
		}
		cut := text[:random.IntN(len(text))]
		if _, ok := VNCOf(cut); ok {
			t.Errorf("VNCOf accepts %s", cut)
		}
	}
}
