package app

import (
	"context"
	"slices"
	"testing"

	"fangnetz/internal/api/wire"
)

func TestHandlerNamesItselfIfCmandAllowsIt(t *testing.T) {
	for refusal, want := range map[wire.Refusal][]wire.FenceRequester{
		{}:                      {wire.FencePeerHandler},
		{Code: wire.BadRequest}: {wire.FencePeerHandler, ""}, // release 0.8
		{Code: wire.Denied}:     {wire.FencePeerHandler},
	} {
		var got []wire.FenceRequester
		cmand := func(_ context.Context, q wire.FenceRequest) (wire.FenceAnswer, error) {
			got = append(got, q.Requester)
			if q.Requester != "" && refusal.Code != "" {
				return wire.FenceAnswer{}, &refusal
			}
			return wire.FenceAnswer{Result: wire.FenceSuccess}, nil
		}
		answer, _ := requestFencing(t.Context(), cmand, "node2")
		if fenced := answer.Result == wire.FenceSuccess; !slices.Equal(got, want) || fenced != (refusal.Code != wire.Denied) {
			t.Errorf("with the refusal %q, the requesters are %q and the result is %q; want %q", refusal.Code, got, answer.Result, want)
		}
	}
}
