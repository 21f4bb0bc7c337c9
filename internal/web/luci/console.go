package luci

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"strings"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// console holds the commands that open the console of a running VM.
type console struct{ Serial, Viewer string }

// Console returns the console commands, or nil unless this table row shows a VM that has an owner.
func (r row) Console() *console {
	name, isVM := strings.CutPrefix(r.Name, "vm:")
	if !isVM || !r.Runs {
		return nil
	}
	host := r.Node
	if strings.Contains(host, ":") { // an IPv6 address
		host = "[" + host + "]"
	}
	return &console{
		Serial: "clusvcadm --console " + cluster.ShellWord(r.Name),
		Viewer: "virt-viewer --connect " + cluster.ShellWord("qemu+ssh://root@"+host+"/system") + " --domain-name " + cluster.ShellWord(name),
	}
}

// AddDisplay returns the command that gives a VM a display.
func (r row) AddDisplay() string {
	return "virt-xml " + cluster.ShellWord(strings.TrimPrefix(r.Name, "vm:")) + " --add-device --graphics vnc,listen=none"
}

// followDisplays finds the VMs without a display, for as long as pages request that. It takes one query for each VM,
// so no page waits for it.
func (f *feed) followDisplays(ctx context.Context) {
	for {
		select {
		case <-f.displaysWanted:
		case <-ctx.Done():
			return
		}
		began := time.Now()
		f.readDisplays(ctx)
		wait.Sleep(ctx, max(usageInterval, share*time.Since(began)))
	}
}

// readDisplays keeps what it knows about a VM if cmand does not answer.
func (f *feed) readDisplays(ctx context.Context) {
	p, _ := f.now(ctx)
	ctx, cancel := context.WithTimeout(ctx, replyTime)
	defer cancel()
	noDisplay := map[string]bool{}
	for _, r := range p.rows(func(s cluster.Service) bool { return strings.HasPrefix(s.Name, "vm:") }) {
		details, err := f.cmand.Details(ctx, r.Name)
		if details.NoDisplay || err != nil && p.noDisplay[r.Name] {
			noDisplay[r.Name] = true
		}
	}
	if !maps.Equal(noDisplay, p.noDisplay) {
		f.set(func() { f.noDisplay = noDisplay })
	}
}

// screenshot serves the display of a VM as an image. cmand checks the user's permission.
func (q *request) screenshot() error {
	image, err := q.session.cmand.Screenshot(q.Context(), q.FormValue("service"))
	if errors.Is(err, &wire.Refusal{Code: wire.Denied}) {
		return problem{http.StatusForbidden, "Only operators can see the screen of a VM."}
	}
	if err != nil {
		return problem{http.StatusBadGateway, explain(err)}
	}
	format := http.DetectContentType(image)
	if !strings.HasPrefix(format, "image/") {
		return problem{http.StatusBadGateway, "The screenshot is not an image."}
	}
	q.w.Header().Set("Content-Type", format)
	q.w.Write(image) // fails only if the browser has disconnected
	return nil
}

// requireConsole returns an error unless the user may open consoles. cmand checks that again for each stream.
func (s *session) requireConsole(ctx context.Context) error {
	may, err := s.cmand.MayOpenConsole(ctx)
	if err != nil {
		return problem{http.StatusBadGateway, explain(err)}
	}
	if !may {
		return problem{http.StatusForbidden, `Only administrators can open a console. With <rm console="operators"> in cluster.conf, operators can too.`}
	}
	return nil
}

// offersConsole reports whether a page should link to consoles.
func (q *request) offersConsole() bool {
	if permission := q.session.may(q.Context(), q.site.now()); permission != wire.Operate {
		return permission == wire.Configure
	}
	ctx, cancel := context.WithTimeout(q.Context(), statusTimeout)
	defer cancel()
	return q.session.requireConsole(ctx) == nil
}

// console shows the live display of a VM.
func (q *request) console() error {
	if err := q.session.requireConsole(q.Context()); err != nil {
		return err
	}
	p, _ := q.site.feed.now(q.Context())
	s, err := p.find(q.FormValue("service"))
	if err != nil {
		return err
	}
	if !strings.HasPrefix(s.Name, "vm:") {
		return problem{http.StatusNotFound, s.Name + " is not a VM, and has no console."}
	}
	// noVNC draws images and the pointer from data: URLs.
	q.w.Header().Set("Content-Security-Policy", contentPolicy+"; img-src 'self' data:")
	return q.show("console", "Console of "+s.Name, true, p, p.rows(func(o cluster.Service) bool { return o.Name == s.Name })[0])
}

// viewers tells the console page who is connected.
func (q *request) viewers() error {
	v, err := q.session.cmand.Viewers(q.Context(), wire.ConsoleRequest{Service: q.FormValue("service")})
	if err != nil {
		return err
	}
	q.w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(q.w).Encode(v) // fails only if the browser has disconnected
	return nil
}
