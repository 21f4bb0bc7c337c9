package server_test

import (
	"context"
	"errors"
	"testing"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// Fifty open pages cost the encoding of one.
func TestEventIsEncodedOnce(t *testing.T) {
	ev := wire.Event{Status: cluster.Status{Local: 2}, Migrations: []cluster.Migration{{Service: "vm:web", From: 1, To: 2}}}.Shared()
	first, err := ev.Line()
	if err != nil {
		t.Fatal(err)
	}
	copied := ev
	if second, _ := copied.Line(); &first[0] != &second[0] {
		t.Error("a copy is encoded anew")
	}
	client := wire.New(serve(t, &server.Server{Backend: &fake{watch: func(_ context.Context, emit func(wire.Event) error) error { return emit(ev) }}}))
	seen := errors.New("seen")
	if err := client.Watch(t.Context(), func(got wire.Event) error {
		if got.Status.Local != 2 || len(got.Migrations) != 1 || got.Migrations[0].Service != "vm:web" {
			t.Errorf("watched %+v", got)
		}
		return seen
	}); !errors.Is(err, seen) {
		t.Error(err)
	}
}
