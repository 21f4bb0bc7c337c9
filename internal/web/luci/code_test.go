package luci

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/web/login"
)

func TestWrongCodesCountTowardsTheLimit(t *testing.T) {
	s := newSite(t.Context(), nil, slog.New(slog.DiscardHandler), func(_ context.Context, _, password, code, _ string) (string, account, error) {
		if password == "secret" && code == "123456" {
			return "", nil, login.ErrExpired
		}
		return "", nil, login.ErrRefused
	})
	now := time.Now()
	s.delays.now = func() time.Time { return now }
	for _, step := range [][2]string{{"123456+", "has expired"}, {"1", "is incorrect"}, {"", "is incorrect"}, {"3", "is incorrect"}, {"123456", "Too many"}} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "/login", strings.NewReader("user=ada&password=secret&code="+step[0]))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		s.login(w, r)
		if !strings.Contains(w.Body.String(), step[1]) {
			t.Errorf("the code %q gets\n%s\nwant %q", step[0], w.Body, step[1])
		}
	}
}
