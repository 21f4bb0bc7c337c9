package domxml

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

// portableCases are parts of definitions. Portable removes what is in brackets.
var portableCases = []string{
	`<os[ firmware='efi']>
    <type arch='x86_64' machine='pc-q35-7.2'>hvm</type>[
    <firmware>
      <feature enabled='yes' name='enrolled-keys'/>
      <feature enabled='yes' name='secure-boot'/>
    </firmware>]
    <loader readonly='yes' secure='yes' type='pflash' format='raw'>/usr/share/OVMF/OVMF_CODE_4M.ms.fd</loader>
    <nvram template='/usr/share/OVMF/OVMF_VARS_4M.ms.fd' templateFormat='raw' format='raw'>/a_VARS.fd</nvram>
  </os>`,
	`<os[ firmware="efi"]><loader type="pflash" stateless="yes">/code</loader></os>`,
	`<os[ firmware='bios']><loader type='rom'>/bios</loader></os>`,
	`<os firmware='efi'/>`,
	`<os firmware='efi'><firmware><feature enabled='no' name='secure-boot'/></firmware><loader secure='no'/></os>`,
	`<os firmware='efi'><loader type='pflash'> </loader><nvram template='/vars'/></os>`,
	`<os firmware='efi'><loader type='pflash'>/code</loader></os>`,
	`<os firmware='efi'><loader>/code</loader><nvram template='/vars'/></os>`,
	"<devices><watchdog model='i6300esb' action='reset'/>[\n  <watchdog model='itco' action='reset'/>]\n</devices>",
	`<devices>[<watchdog action="reset" model="itco"><alias name="watchdog0"/></watchdog>]</devices>`,
	`<devices><watchdog model='itco' action='none'/></devices>`,
	`<metadata><devices><watchdog model='itco' action='reset'/></devices></metadata>`,
	`<!-- <watchdog model='itco' action='reset'/> --><title>Zürich &amp; firmware='efi'</title>`,
}

func TestPortable(t *testing.T) {
	removed, brackets := regexp.MustCompile(`\[[^]]*]`), strings.NewReplacer("[", "", "]", "")
	frames := []string{"<domain>%</domain>\n", "<domainsnapshot><domain>%</domain><inactiveDomain>%</inactiveDomain></domainsnapshot>"}
	for seed := range 300 {
		random, parts := rand.New(rand.NewPCG(uint64(seed), 0)), portableCases[seed%len(portableCases)]
		for range random.IntN(3) {
			parts += portableCases[random.IntN(len(portableCases))]
		}
		marked := strings.ReplaceAll(frames[random.IntN(len(frames))], "%", parts)
		text, want := brackets.Replace(marked), removed.ReplaceAllString(marked, "")
		truncated := text[:random.IntN(len(text)-1)]
		for text, want := range map[string]string{text: want, want: want, truncated: truncated} {
			if got := Portable(text); got != want {
				t.Fatalf("seed %d: Portable(%s) = %s; want %s", seed, text, got, want)
			}
		}
	}
}
