package wire

import (
	"context"
	"net/url"

	"fangnetz/internal/model/cluster"
)

// The request paths of a [VMBackend] and a [Releaser].
const (
	DetailsPath   = "/v1/details"
	AddressesPath = "/v1/addresses"
	ReleasePath   = "/v1/services/release"
)

// VMBackend is a [Backend] that describes one VM. Its methods change nothing.
type VMBackend interface {
	Details(ctx context.Context, service string) (cluster.VMDetails, error)
	Addresses(ctx context.Context, service string) (cluster.VMAddresses, error)
}

// Releaser is a [Backend] that removes a VM from cluster.conf without stopping it.
type Releaser interface {
	// Release continues if ctx is canceled.
	Release(ctx context.Context, service string) (Released, error)
}

// Released is the response to a release.
type Released struct {
	Node string `json:"node,omitempty"` // where the VM keeps running; empty if the cluster was not running it
}

// Details returns the interfaces and snapshots in the record of a VM. It times out after 10 seconds.
func (c *Client) Details(ctx context.Context, service string) (cluster.VMDetails, error) {
	return askWithin[cluster.VMDetails](ctx, c, queryTime, "GET", DetailsPath+"?service="+url.QueryEscape(service), nil)
}

// Addresses returns the IP addresses that the owner of a VM knows. It times out after 10 seconds.
func (c *Client) Addresses(ctx context.Context, service string) (cluster.VMAddresses, error) {
	return askWithin[cluster.VMAddresses](ctx, c, queryTime, "GET", AddressesPath+"?service="+url.QueryEscape(service), nil)
}

// Release removes a VM, such as vm:web, from the cluster without stopping it. cmand finishes the request even if
// ctx is canceled.
func (c *Client) Release(ctx context.Context, service string) (Released, error) {
	return ask[Released](ctx, c, "POST", ReleasePath, ServiceRequest{service})
}
