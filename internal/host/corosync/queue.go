package corosync

import (
	"sync"

	"fangnetz/internal/sys/wait"
)

// queue is an unbounded channel: put never blocks.
type queue[T any] struct {
	out   chan T
	mu    sync.Mutex
	items []T           // items that queue.run has not yet sent to q.out
	ended bool          // no more items will be added
	ready chan struct{} // signals that q.items or q.ended has changed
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

// end marks the end of the input. q.out is closed once all queued items have been received.
func (q *queue[T]) end() {
	q.mu.Lock()
	q.ended = true
	q.mu.Unlock()
	wait.Wake(q.ready)
}

// run sends the queued items to q.out. It closes q.out and returns when q.end has been called and the queue
// is empty, or when `stop` is closed.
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
