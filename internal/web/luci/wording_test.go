package luci

import (
	"html"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestEveryKindOfEntryIsWorded(t *testing.T) {
	for _, kinds := range cluster.EntryKinds {
		for _, kind := range kinds {
			if _, ok := phrases[kind]; !ok {
				t.Errorf("phrases lacks %s", kind)
			}
		}
	}
}

func TestHistoryReadsAsSentences(t *testing.T) {
	const a, root = "vm:a", "root@host1.example.com"
	for _, c := range []struct {
		cluster.Entry
		want string
	}{
		{cluster.Entry{What: "migrate", Service: a, From: 1, To: 2, By: root, Ended: 3100}, "Migrated vm:a from host1 to host2|by root on host1, took 3.1s|"},
		{cluster.Entry{What: "start", Service: a, Result: cluster.Failure, Reason: "no disk"}, "Could not start vm:a|automatic|no disk"},
		{cluster.Entry{What: "stop", Service: a, From: 1, Result: cluster.FrozenService}, "Could not stop vm:a on host1|automatic|Failure: Service is frozen"},
		{cluster.Entry{What: "enable", Service: a, From: 1, By: root}, "Did not need to start vm:a|by root on host1|"},
		{cluster.Entry{What: "adopt", Service: a, To: 2, Reason: "was running"}, "Found vm:a already running on host2|automatic|"},
		{cluster.Entry{What: "leave", Service: a, From: 1}, "Stopped vm:a on host1, because its node was leaving the cluster|automatic|"},
		{cluster.Entry{What: "drain", Service: a, From: 1, To: 2}, "Moved vm:a from host1 to host2 to drain its node|automatic|"},
		{cluster.Entry{What: "drain", To: 4, NodeName: "{from}", By: root}, "Drained {from}|by root on host1|"},
		{cluster.Entry{What: "vote", Reason: "the witness votes for host1"}, "The witness votes for host1|automatic|"},
		{cluster.Entry{What: "quorum", Result: cluster.NoQuorum, Reason: "dissolved"}, "Lost quorum|automatic|"},
		{cluster.Entry{What: "later", Service: a, To: 1}, "later vm:a on host1|automatic|"},
	} {
		w := twoMembers().Worded(c.Entry)
		if got := w.Before + w.Service + w.After + "|" + w.By + "|" + w.Why; got != c.want {
			t.Errorf("Worded(%+v) = %q; want %q", c.Entry, got, c.want)
		}
	}
}

func TestWholeKeepsTextAsText(t *testing.T) {
	untagged := strings.NewReplacer(`<span class="whole">`, "", "</span>", "")
	for _, text := range []string{name("a-b"), name(longName(1)) + " x-y.", `a-b</span><span class="whole">`} {
		if got := untagged.Replace(string(whole(text))); strings.ContainsAny(got, "<>") || html.UnescapeString(got) != text {
			t.Errorf("whole(%q) = %q", text, whole(text))
		}
	}
}
