package lab

import (
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// TestStorageOnTwoLinks unplugs the first link below GFS2. SCTP continues on the second, also after a boot. TCP blocks.
func TestStorageOnTwoLinks(t *testing.T) {
	prereq.Long(t)
	const warning = "cmand doctor | grep 'DLM uses only the first cluster link'"
	form := func(t *testing.T, protocol string) *sanRig {
		r := newSANRig(t, 2)
		r.form(t, strings.NewReplacer(withAltNames(r.Hosts)...).Replace(r.QEMUClusterConf(`<dlm protocol="`+protocol+`"/><rm/>`)), "cmand")
		return r
	}
	t.Run("sctp", func(t *testing.T) {
		r := form(t, "sctp")
		write := func() {
			for _, h := range []*Host{r.host1, r.host2, r.host1} {
				r.sh(t, h, "echo x >>/gfs/file")
			}
		}
		r.sh(t, r.host1, "if "+warning+"; then false; fi")
		r.check(t, r.host2.Cut(t.Context(), Cluster))
		write()
		r.sh(t, r.host2, "cmand storage stop gfs2")
		r.check(t, r.host2.PowerOff())
		r.await(t, r.host1, "grep 'fence "+r.host2.ClusterName()+" success' /var/log/cmand.log")
		r.boot(t, r.host2)
		r.sh(t, r.host2, "cmand storage start gfs2")
		write()
	})
	t.Run("tcp", func(t *testing.T) {
		r := form(t, "tcp")
		r.sh(t, r.host1, warning+"; echo x >>/gfs/file")
		r.check(t, r.host2.Cut(t.Context(), Cluster))
		r.sh(t, r.host2, "(echo x >>/gfs/file; touch /run/written) >/dev/null 2>&1 & sleep 10; test ! -e /run/written")
		r.check(t, r.host2.Mend(t.Context(), Cluster))
		r.await(t, r.host2, "test -e /run/written")
	})
}
