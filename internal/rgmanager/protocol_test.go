package rgmanager

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

var newProtocol = flag.Bool("new-protocol", false, "write testdata/protocol for a version that has no file yet")

// TestProtocol holds state and events, with everything in them set, to what each
// protocol version had when it was released: a field that came later is not written
// in an earlier one. A file of a released version never changes.
func TestProtocol(t *testing.T) {
	for version := OldestProtocol; version <= NewestProtocol; version++ {
		var st state
		fill(reflect.ValueOf(&st).Elem())
		if version < NewestProtocol {
			st.forget(version)
		}
		all := []any{st}
		if version == 9 {
			all[0] = layout9(t, st)
		}
		for _, ev := range eventTypes {
			if later, ok := ev.(interface{ Since() int }); ok && later.Since() > version {
				continue
			}
			full := reflect.New(reflect.TypeOf(ev))
			fill(full.Elem())
			all = append(all, ev.kind(), known(full.Elem().Interface().(Event), version))
		}
		text, err := json.MarshalIndent(all, "", " ")
		if err != nil {
			t.Fatal(err)
		}
		file := fmt.Sprintf("testdata/protocol/%d.json", version)
		want, err := os.ReadFile(file)
		if os.IsNotExist(err) && *newProtocol {
			want, err = text, os.WriteFile(file, text, 0o644)
		}
		if os.IsNotExist(err) && version == NewestProtocol {
			continue // not released yet
		}
		if diff := cmp.Diff(strings.Split(string(want), "\n"), strings.Split(string(text), "\n")); err != nil || diff != "" {
			t.Errorf("protocol version %d (CONTRIBUTING.md, \"How to change the replicated state\"): %v\n%s", version, err, diff)
		}
	}
}

// layout9 returns a filled state in the layout of protocol 9. The conversion must lose nothing:
// a field that state.forget leaves set would differ on a node that has loaded a snapshot.
func layout9(t *testing.T, st state) state9 {
	t.Helper()
	st.Nodes[1].Access, st.Services["x"].Partial = accessFenced, false
	st.RemovedCutOff[1] = st.Nodes[1].storage
	old := st.to9()
	want, _ := json.MarshalIndent(st, "", " ")
	got, _ := json.MarshalIndent(old.current(), "", " ")
	if diff := cmp.Diff(string(want), string(got)); diff != "" {
		t.Errorf("state.forget keeps fields that protocol 9 lacks:\n%s", diff)
	}
	old.Nodes[1].Unfenced = true // no real state sets all flags
	old.RemovedCutOff[1] = old.Nodes[1].storage9
	return old
}

// fill sets everything in v, with one element in each list.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[reason]() { // it is recursive
			v.Set(reflect.ValueOf(reason{Code: "x"}))
			return
		}
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() || f.Anonymous {
				fill(v.Field(i))
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key)
		fill(value)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.String:
		v.SetString("x")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int, reflect.Int64:
		v.SetInt(int64(time.Second))
	case reflect.Uint8, reflect.Uint32, reflect.Uint64:
		v.SetUint(1)
	default:
		panic("fill: " + v.Type().String())
	}
}
