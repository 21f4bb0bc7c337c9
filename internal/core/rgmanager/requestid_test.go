package rgmanager

import (
	"reflect"
	"testing"
)

// A request that RequestID does not know gets no reply when the cluster refuses or loses it.
func TestEveryRequestHasItsID(t *testing.T) {
	for _, ev := range eventTypes {
		v := reflect.New(reflect.TypeOf(ev)).Elem()
		if id := v.FieldByName("ID"); id.Kind() == reflect.String {
			id.SetString("x")
			if got := RequestID(v.Interface().(Event)); got != "x" {
				t.Errorf("RequestID(%T) = %q; want its ID", ev, got)
			}
		}
	}
}
