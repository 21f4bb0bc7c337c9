package app

import (
	"context"
	"log/slog"
	"sync"

	"fangnetz/internal/model/conf"
)

// scrubber is a log handler that redacts the secrets of the active and the previous configuration from each
// message and its attributes.
type scrubber struct {
	slog.Handler
	known *secrets
}

// secrets holds the secrets of the last two configurations, because an operation that began under the older
// one may still write to the log.
type secrets struct {
	mu          sync.Mutex
	now, before *conf.Secrets
}

func (s *secrets) set(now *conf.Secrets) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !now.Equal(s.now) {
		s.now, s.before = now, s.now
	}
}

func (s *secrets) hide(text string) string {
	s.mu.Lock()
	now, before := s.now, s.before
	s.mu.Unlock()
	return before.Redact(now.Redact(text))
}

func (h scrubber) Handle(ctx context.Context, r slog.Record) error {
	clean := slog.NewRecord(r.Time, r.Level, h.known.hide(r.Message), r.PC)
	r.Attrs(func(a slog.Attr) bool {
		clean.AddAttrs(h.attr(a))
		return true
	})
	return h.Handler.Handle(ctx, clean)
}

func (h scrubber) WithAttrs(attrs []slog.Attr) slog.Handler {
	clean := make([]slog.Attr, len(attrs))
	for i, a := range attrs {
		clean[i] = h.attr(a)
	}
	return scrubber{h.Handler.WithAttrs(clean), h.known}
}

func (h scrubber) WithGroup(name string) slog.Handler {
	return scrubber{h.Handler.WithGroup(name), h.known}
}

// attr leaves numbers, booleans, times and durations unchanged; every other value is redacted as text.
func (h scrubber) attr(a slog.Attr) slog.Attr {
	switch v := a.Value.Resolve(); v.Kind() {
	case slog.KindGroup:
		var clean []slog.Attr
		for _, inner := range v.Group() {
			clean = append(clean, h.attr(inner))
		}
		return slog.Attr{Key: a.Key, Value: slog.GroupValue(clean...)}
	case slog.KindString, slog.KindAny:
		if clean := h.known.hide(v.String()); clean != v.String() {
			return slog.String(a.Key, clean)
		}
	}
	return a
}
