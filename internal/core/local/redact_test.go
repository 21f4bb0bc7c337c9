package local

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/conf"
)

// hunter are the secrets of a file whose password is hunter2, and whose
// status_program has one too.
func hunter(t *testing.T) *conf.Secrets {
	t.Helper()
	doc, err := conf.Parse("c", []byte(`<cluster name="a" config_version="1"><fencedevices><fencedevice name="b" agent="c" passwd="hunter2"/></fencedevices>
		<rm><vm name="web" status_program="PASSWORD=of-the-program check"/></rm></cluster>`))
	if err != nil {
		t.Fatal(err)
	}
	c, _ := doc.Config()
	return c.Secrets
}

// fill puts text into every string below v that tells what went wrong, and
// returns how many there are.
func fill(v reflect.Value, text string) (n int) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		n += fill(v.Elem(), text)
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[reason.Reason]() { // the manager builds it from masked texts
			return 0
		}
		for i := range v.NumField() {
			f, name := v.Field(i), v.Type().Field(i).Name
			if f.Kind() == reflect.String && slices.Contains([]string{"Error", "Reason", "Problem", "Output"}, name) {
				f.SetString(text)
				n++
			}
			n += fill(f, text)
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Struct {
			v.Set(reflect.MakeSlice(v.Type(), 2, 2))
			n += fill(v.Index(0), text) + fill(v.Index(1), text)
		}
	}
	return n
}

// Every event that a node sends is held to this, whatever it will say one day.
func TestEventsHideSecrets(t *testing.T) {
	secrets := hunter(t)
	said := 0
	for _, ev := range []rgmanager.Event{
		rgmanager.View{}, rgmanager.Request{}, rgmanager.Done{}, rgmanager.Found{}, rgmanager.Fenced{}, rgmanager.Expected{}, rgmanager.Unfenced{},
		rgmanager.Probed{}, rgmanager.Broken{}, rgmanager.UnexpectedState{}, rgmanager.Acknowledged{}, rgmanager.Leaving{}, rgmanager.Elapsed{},
		rgmanager.PoweredOn{}, rgmanager.RebootTaskDone{},
	} {
		v := reflect.New(reflect.TypeOf(ev)).Elem()
		said += fill(v, "exit 1: tried hunter2 and of-the-program")
		data, err := json.Marshal(hidden(v.Interface().(rgmanager.Event), secrets))
		if err != nil {
			t.Fatal(err)
		}
		if text := string(data); strings.Contains(text, "hunter2") || strings.Contains(text, "of-the-program") {
			t.Errorf("%T shows a secret: %s", ev, text)
		}
		if again, _ := json.Marshal(v.Interface()); said > 0 && strings.Contains(string(again), conf.Redacted) {
			t.Errorf("%T was changed itself: %s", ev, again)
		}
	}
	if said < 10 {
		t.Errorf("only %d texts were looked at", said)
	}
}
