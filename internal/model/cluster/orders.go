package cluster

import (
	"context"
	"errors"
	"time"
)

// LongestShutdown limits the stop of a guest that keeps writing. See Orders.MayWait.
const LongestShutdown = 30 * time.Minute

// Orders is what the cluster tells the agents about the start or stop of a <service>, or the hypervisor about
// a start or migration. It passes through the resource tree in the context, because the calls of a stop were stored at the start.
type Orders struct {
	// Devices has the identity that each device must have before it is mounted, by path.
	Devices map[string]string
	// Sizes has the least size of each device in bytes, by path.
	Sizes map[string]int64
	// Requested is set if an administrator has asked for the stop, which then resets no node.
	Requested bool
	// EndsUsers is set if the node is reset unless the stop succeeds. The stop may then end the users of a mount.
	EndsUsers bool
	// MayWait reports whether the stop of a VM may still wait for a guest that writes. It is nil if the timeout is exact.
	MayWait func() bool
	// InPlace is set if the start follows a stop that could not unmount. It then keeps what is still there.
	InPlace bool
	// WithoutUplink lets a VM migrate to a node that lacks one of its uplinks, because it would otherwise restart there.
	WithoutUplink bool
	// Resumes starts a VM from its managed save image.
	Resumes bool
	// Display is how far the displays of a VM may depart from its definition.
	Display DisplayStep
	// Thorough makes the record of a VM wait for slow storage.
	Thorough bool
}

// DisplayStep is a step in the search for displays that a node can offer. A display never keeps a guest down.
type DisplayStep int

// The steps, in their order.
const (
	DefinedDisplay   DisplayStep = iota
	AutomaticDisplay             // libvirt chooses the ports
	LocalDisplay                 // in addition, the displays listen only on the host itself
)

// ErrDisplay matches the error of a start or migration that has failed for the port or address of a display.
var ErrDisplay = errors.New("the display is not available")

type ordersKey struct{}

// WithOrders returns a context that carries orders.
func WithOrders(ctx context.Context, o Orders) context.Context {
	return context.WithValue(ctx, ordersKey{}, o)
}

// OrdersOf returns the orders of a context, or none.
func OrdersOf(ctx context.Context) Orders {
	o, _ := ctx.Value(ordersKey{}).(Orders)
	return o
}

// ErrHasMedium matches the error of a start whose VM could do without one of its CD images or hot-plugged disks.
var ErrHasMedium = errors.New("the VM has a CD image or a hot-plugged disk")

// ErrLacking matches the error of a start that has lacked a device or a link, and can therefore succeed later without
// a repair of the service.
var ErrLacking = errors.New("a device or a link is missing")
