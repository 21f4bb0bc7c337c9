package wire

import (
	"context"
	"errors"
	"time"
)

// The paths of the requests that an Auditor serves.
const (
	TryPath   = "/v1/config/try"
	ProvePath = "/v1/fence/prove"
)

// Auditor is a [Backend] that tests fence devices and migration paths.
type Auditor interface {
	// TryConfig tests the fence devices, migration paths and nodes that a cluster.conf adds or changes.
	TryConfig(ctx context.Context, text []byte) (TryAnswer, error)
	// ProveFencing really fences a node of a cluster without guests, and records the result.
	ProveFencing(ctx context.Context, q ProofRequest) (ProofAnswer, error)
}

// TryAnswer is the result of TryConfig.
type TryAnswer struct {
	Problems []string `json:"problems,omitempty"` // what would not work
	Unproven []string `json:"unproven,omitempty"` // what could not be tested
}

// ProofRequest names a fence method.
type ProofRequest struct {
	Node   string `json:"node"`
	Method int    `json:"method"` // numbered from 1
}

// ProofAnswer is the result of ProveFencing.
type ProofAnswer struct {
	Problem string `json:"problem,omitempty"` // why the test was refused or has failed
	Detail  string `json:"detail,omitempty"`  // the time that a watchdog took, as a sentence
}

// TryConfig tests what a cluster.conf changes. For a cmand that lacks the request, everything is unproven.
func (c *Client) TryConfig(ctx context.Context, text []byte) (TryAnswer, error) {
	a, err := askWithin[TryAnswer](ctx, c, 10*time.Minute, "POST", TryPath, text)
	if errors.Is(err, &Refusal{Code: Unsupported}) || errors.Is(err, &Refusal{Code: BadRequest}) {
		return TryAnswer{Unproven: []string{"this release of cmand does not test changed fence devices and migration paths"}}, nil
	}
	return a, err
}

// ProveFencing fences a node as a test and waits for the result, with no timeout.
func (c *Client) ProveFencing(ctx context.Context, q ProofRequest) (ProofAnswer, error) {
	return ask[ProofAnswer](ctx, c, "POST", ProvePath, q)
}
