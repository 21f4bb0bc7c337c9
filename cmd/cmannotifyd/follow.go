package main

import (
	"context"
	"sync"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/sys/wait"
)

// pollInterval is the time between two requests for the protection report, and the timeout of each.
const pollInterval = 15 * time.Second

// backlog is the number of events that can be queued while slow scripts run. Those of alarms are never dropped.
const backlog = 1000

// follow queues an event for each change, until ctx is done. A separate goroutine runs the scripts for the events,
// one at a time, and another delivers the messages.
func (d *daemon) follow(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	changes, polls, toScripts := make(chan wire.Event), make(chan alarm.Facts), make(chan event)
	defer close(toScripts)
	wg.Go(func() { d.watch(ctx, changes) })
	wg.Go(func() { d.poll(ctx, polls) })
	wg.Go(func() {
		for ev := range toScripts {
			d.notify(ctx, ev)
		}
	})
	messages := d.newCourier(d.client)
	wg.Go(func() { messages.serve(ctx) })
	var queue []event
	for o, tick := newObserver(messages.observe), time.Tick(time.Second); ctx.Err() == nil; {
		var idle chan<- event
		var first event
		if len(queue) > 0 {
			idle, first = toScripts, queue[0]
		}
		select {
		case idle <- first:
			queue = queue[1:]
		case ev := <-changes:
			queue = d.enqueue(queue, o.statusChanged(ev.Status, ev.Left, time.Now()))
		case facts := <-polls:
			o.polled(facts, time.Now())
		case <-tick:
			queue = d.enqueue(queue, o.due(time.Now()))
		case <-ctx.Done():
		}
	}
}

func (d *daemon) enqueue(queue, events []event) []event {
	for _, ev := range events {
		if len(queue) < backlog || ev.kind == "incident" || ev.environment["ALARM"] != "" {
			queue = append(queue, ev)
		} else {
			d.log.Warn("dropped an event because the scripts are too slow", "event", ev.text)
		}
	}
	return queue
}

func send[T any](ctx context.Context, to chan<- T, value T) {
	select {
	case to <- value:
	case <-ctx.Done():
	}
}

func (d *daemon) watch(ctx context.Context, changes chan<- wire.Event) {
	for silent := false; ctx.Err() == nil; wait.Sleep(ctx, d.pause) {
		err := d.client.Watch(ctx, func(ev wire.Event) error {
			silent = false
			send(ctx, changes, ev)
			return nil
		})
		if !silent && ctx.Err() == nil {
			d.log.Warn("cmand is not responding; reconnecting", "err", err)
			silent = true
		}
	}
}

// poll also notices a hung cmand, whose event stream stays open.
func (d *daemon) poll(ctx context.Context, polls chan<- alarm.Facts) {
	for ; ctx.Err() == nil; wait.Sleep(ctx, pollInterval) {
		limited, cancel := context.WithTimeout(ctx, pollInterval)
		facts, _ := d.client.Facts(limited) // the facts include the error
		cancel()
		send(ctx, polls, facts)
	}
}
