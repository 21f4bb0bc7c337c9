package wire

import (
	"context"
	"time"

	"fangnetz/internal/model/cluster"
)

// CheckPath is the path of the request that validates a cluster.conf.
const CheckPath = "/v1/config/check"

// Checker is a [Backend] that validates a cluster.conf without activating it.
type Checker interface {
	Check(ctx context.Context, text []byte) (CheckAnswer, error)
}

// CheckAnswer is the result of validating a cluster.conf. An error in either list
// blocks an update.
type CheckAnswer struct {
	Findings []Finding `json:"findings,omitempty"` // problems of the file itself, as checked on this node
	Effects  []Finding `json:"effects,omitempty"`  // consequences of activating the file
}

// Finding is one error, warning or piece of advice about a cluster.conf.
type Finding struct {
	Severity string `json:"severity"`       // error, warning or advice
	Line     int    `json:"line,omitempty"` // 0 if it concerns the whole file
	Column   int    `json:"column,omitempty"`
	Message  string `json:"message"`
	New      bool   `json:"new,omitempty"` // as in conf.Fault
}

// Check asks cmand to validate a cluster.conf.
func (c *Client) Check(ctx context.Context, text []byte) (CheckAnswer, error) {
	return askWithin[CheckAnswer](ctx, c, time.Minute, "POST", CheckPath, text)
}

// ForecastPath is the path of the request that forecasts an update.
const ForecastPath = "/v1/config/forecast"

// Forecaster is a [Backend] that forecasts an update of cluster.conf.
type Forecaster interface {
	Forecast(ctx context.Context, text []byte) ([]cluster.Impact, error)
}

// Forecast asks what an update would do to each service.
func (c *Client) Forecast(ctx context.Context, text []byte) ([]cluster.Impact, error) {
	return askWithin[[]cluster.Impact](ctx, c, DryRunTime, "POST", ForecastPath, text)
}
