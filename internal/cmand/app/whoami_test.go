package app

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/host/corosync"
	"fangnetz/internal/model/conf"
)

func TestWhoAmI(t *testing.T) {
	const silent, forever = "silent", "forever" // in the place of an address or a name
	wait := func(ctx context.Context, how string) error {
		if how == forever { // deaf to ctx as well
			time.Sleep(time.Hour)
		}
		<-ctx.Done()
		return context.Cause(ctx)
	}
	for fact, tc := range map[string]struct {
		hostname string
		nodes    string
		forward  string // name=address
		reverse  string // address=name
		known    string // name=address
		want     string
		fails    string
		waits    bool
		within   time.Duration
	}{
		"by the host's name":                            {"n1.x", "n1.x n2.x", "n1.x=10.0.0.1 n2.x=silent", "10.0.0.1=silent", "", "n1.x", "", false, 0},
		"by the first part of it":                       {"n1", "n1.x n2.x", "n1.x=10.0.0.1", "", "", "n1.x", "", false, 0},
		"by the address of a name":                      {"h1", "n1.x n2.x", "n1.x=10.0.0.1 n2.x=10.0.0.2", "10.0.0.1=silent", "", "n1.x", "", false, 0},
		"although another name is silent":               {"h1", "n1.x n2.x n3.x", "n1.x=10.0.0.1 n2.x=silent n3.x=forever", "10.0.0.1=silent", "", "n1.x", "", false, 0},
		"by an address in the place of a name":          {"h1", "10.0.0.1 10.0.0.2", "", "10.0.0.1=forever", "", "10.0.0.1", "", false, 0},
		"by the address that a name had":                {"h1", "n1.x n2.x", "n1.x=silent n2.x=10.0.0.2", "10.0.0.1=silent", "n1.x=10.0.0.1", "n1.x", "", false, forwardTime},
		"an answer goes before what was known":          {"h1", "n1.x n2.x", "n2.x=10.0.0.1 n1.x=silent", "", "n1.x=10.0.0.1", "n2.x", "", false, 0},
		"by the name of an address":                     {"h1", "n1.x n2.x", "n1.x=10.9.0.1 n2.x=10.0.0.2", "10.0.0.1=n1.x.", "", "n1.x", "", false, 0},
		"by that although another address is silent":    {"h1", "n1.x n2.x", "n1.x=10.9.0.1 n2.x=10.0.0.2", "10.0.0.1=n1.x 192.168.1.1=forever", "", "n1.x", "", false, reverseTime},
		"no node is this host":                          {"h1", "n2.x n3.x", "n2.x=10.0.0.2 n3.x=10.0.0.3", "10.0.0.1=silent", "", "", "none of the clusternodes is h1 or has an address", false, reverseTime},
		"a node may be, but its name does not resolve":  {"h1", "n1.x n2.x", "n2.x=10.0.0.2", "10.0.0.1=h1", "", "", "these do not resolve: n1.x", true, 0},
		"the own name does not resolve":                 {"n1", "n1.x n2.x", "n2.x=10.0.0.2", "", "", "", `cannot resolve this node's own name "n1.x"`, true, 0},
		"the own name is silent, and the address known": {"n1", "n1.x n2.x", "n1.x=silent", "", "n1.x=10.0.0.1", "n1.x", "", false, forwardTime},
		"the own name of a node alone need not resolve": {"n1", "n1.x", "", "", "", "n1.x", "", false, 0},
	} {
		t.Run(fact, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				table := func(text string) map[string]string {
					m := map[string]string{}
					for _, f := range strings.Fields(text) {
						k, v, _ := strings.Cut(f, "=")
						m[k] = v
					}
					return m
				}
				forward, reverse := table(tc.forward), table(tc.reverse)
				s := self{hostname: tc.hostname, known: corosync.Addresses{},
					addrs: []netip.Addr{netip.MustParseAddr("192.168.1.1"), netip.MustParseAddr("10.0.0.1")}}
				for name, addr := range table(tc.known) {
					s.known[name] = netip.MustParseAddr(addr)
				}
				s.forward = func(ctx context.Context, name string) ([]netip.Addr, error) {
					if a, err := netip.ParseAddr(name); err == nil {
						return []netip.Addr{a}, nil
					}
					switch a := forward[name]; a {
					case "":
						return nil, errors.New("no such host")
					case silent, forever:
						return nil, wait(ctx, a)
					default:
						return []netip.Addr{netip.MustParseAddr(a)}, nil
					}
				}
				s.reverse = func(ctx context.Context, addr string) ([]string, error) {
					switch n := reverse[addr]; n {
					case "":
						return nil, errors.New("no name")
					case silent, forever:
						return nil, wait(ctx, n)
					default:
						return []string{n}, nil
					}
				}
				c := &conf.Config{}
				for _, name := range strings.Fields(tc.nodes) {
					c.Nodes = append(c.Nodes, conf.Node{Name: name})
				}
				began := time.Now()
				me, err := s.whoAmI(t.Context(), c)
				if took := time.Since(began); took > tc.within {
					t.Errorf("it took %v, want %v at most", took, tc.within)
				}
				switch {
				case tc.want != "" && (err != nil || me == nil || me.Name != tc.want):
					t.Errorf("whoAmI = %+v, %v; want %s", me, err, tc.want)
				case tc.want == "" && (err == nil || me != nil || !strings.Contains(err.Error(), tc.fails) || errors.As(err, new(unresolvedError)) != tc.waits):
					t.Errorf("whoAmI = %+v, %v; want an error with %q, to wait for: %v", me, err, tc.fails, tc.waits)
				}
				time.Sleep(2 * time.Hour) // until the last resolver has ended
			})
		})
	}
}
