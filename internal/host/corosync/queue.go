package corosync

import (
	"sync"

	"fangnetz/internal/sys/wait"
)

// queue is an unbounded channel: put never blocks.
type queue[T any] struct {
	out   chan T
	mu    sync.Mutex
	items []T           // waiting for run to send them to out
	ended bool          // nothing more will be put
	ready chan struct{} // signals that items or ended has changed
}

func newQueue[T any]() *queue[T] {
	return &queue[T]{out: make(chan T), ready: make(chan struct{}, 1)}
}

func (q *queue[T]) put(items ...T) {
	q.mu.Lock()
	q.items = append(q.items, items...)
	q.mu.Unlock()
	wait.Wake(q.ready)
}

// end makes run close out once all queued items have been received.
func (q *queue[T]) end() {
	q.mu.Lock()
	q.ended = true
	q.mu.Unlock()
	wait.Wake(q.ready)
}

// run sends the queued items to out. It closes out and returns when the queue is drained after end, or
// when stop is closed.
func (q *queue[T]) run(stop <-chan struct{}) {
	defer close(q.out)
	for {
		q.mu.Lock()
		items, ended := q.items, q.ended
		q.items = nil
		q.mu.Unlock()
		for _, v := range items {
			select {
			case q.out <- v:
			case <-stop:
				return
			}
		}
		if ended {
			return
		}
		select {
		case <-q.ready:
		case <-stop:
			return
		}
	}
}
