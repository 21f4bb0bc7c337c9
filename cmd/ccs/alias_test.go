package main

import (
	"strings"
	"testing"
)

// cmand has already written the file of the node that took the update, under whatever name it was reached.
func TestDeliverSkipsTheAliasOfAMember(t *testing.T) {
	var out strings.Builder
	w := &world{g: &golden{hosts: map[string]*hostCase{"localhost": {}, "n3": {}}}, confs: map[string]string{}}
	c := &command{stdout: &out, stderr: &out, host: w.host}
	c.dial(t.Context(), "localhost")
	c.deliver(t.Context(), "localhost", []string{"localhost", "n1", "n2", "n3"}, []string{"n1", "n2"}, threeNodes)
	if w.confs["localhost"] != "" || w.confs["n3"] != threeNodes || out.Len() > 0 {
		t.Errorf("files: %q; output: %s", w.confs, &out)
	}
}
