package resource

import (
	"maps"
	"slices"
	"testing"
)

func TestParameterHelp(t *testing.T) {
	unused := maps.Clone(parameterHelp)
	for _, typ := range shippedTypes(t) {
		for _, p := range typ.Parameters {
			delete(unused, p.Name)
			delete(unused, typ.Name+" "+p.Name)
			if p.About == "" && typ.Name != "service" && substitutes[typ.Name] != nil {
				t.Errorf("<%s %s> has no help", typ.Name, p.Name)
			}
		}
	}
	if len(unused) > 0 {
		t.Errorf("help for unknown parameters: %q", slices.Sorted(maps.Keys(unused)))
	}
}
