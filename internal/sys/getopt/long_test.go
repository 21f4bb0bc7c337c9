package getopt

import (
	"slices"
	"testing"
)

// The words are those that glibc 2.36 prints.
func TestParseLong(t *testing.T) {
	longs := []Long{{"nodeid", 'n', true, false, false}, {"votes", 'v', true, false, false}, {"verbose", 'w', false, false, false}, {"no_ccs", 'C', false, false, false},
		{"lsnodes", 0, false, false, false}, {"lsnode", 0, false, false, false}, {"addnode", 0, true, false, false}, {"addnodes", 0, true, false, false},
		{Name: "nodes", Newer: true}, {Name: "setup", Newer: true}}
	for _, c := range []struct {
		name string
		args []string
		want []Option
		err  string
	}{
		{"argument after an equals sign", []string{"--nodeid=3"}, []Option{{Letter: 'n', Arg: "3"}}, ""},
		{"argument in the next word", []string{"--nodeid", "-3", "x"}, []Option{{Letter: 'n', Arg: "-3"}, {Arg: "x"}}, ""},
		{"empty argument", []string{"--nodeid="}, []Option{{Letter: 'n'}}, ""},
		{"cut short", []string{"--nod", "3", "--ve"}, []Option{{Letter: 'n', Arg: "3"}, {Letter: 'w'}}, ""},
		{"ambiguous", []string{"--v=1"}, []Option{{}}, "option '--v=1' is ambiguous; possibilities: '--votes' '--verbose'"},
		{"not known", []string{"--help=me"}, []Option{{}}, "unrecognized option '--help=me'"},
		{"argument not allowed", []string{"--verb=1"}, []Option{{}}, "option '--verbose' doesn't allow an argument"},
		{"argument missing", []string{"--vo"}, []Option{{}}, "option '--votes' requires an argument"},
		{"without a letter", []string{"--lsnodes", "--addnode", "a"}, []Option{{Long: "lsnodes"}, {Long: "addnode", Arg: "a"}}, ""},
		{"without a letter, ambiguous", []string{"--addn=a"}, []Option{{}}, "option '--addn=a' is ambiguous; possibilities: '--addnode' '--addnodes'"},
		{"a newer option leaves an abbreviation alone", []string{"--node", "3"}, []Option{{Letter: 'n', Arg: "3"}}, ""},
		{"a newer option", []string{"--nodes", "--se"}, []Option{{Long: "nodes"}, {Long: "setup"}}, ""},
		{"letters beside", []string{"-wn3", "a", "--", "--votes"}, []Option{{Letter: 'w'}, {Letter: 'n', Arg: "3"}, {Arg: "a"}, {Arg: "--votes"}}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got []Option
			text := ""
			for opt, err := range ParseLong(c.args, "n:v:wC", longs) {
				got = append(got, opt)
				if err != nil {
					text += err.Error()
				}
			}
			if !slices.Equal(got, c.want) || text != c.err {
				t.Errorf("ParseLong(%q) = %+v, %q; want %+v, %q", c.args, got, text, c.want, c.err)
			}
		})
	}
}
