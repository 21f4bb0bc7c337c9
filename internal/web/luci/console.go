package luci

import (
	"errors"
	"net/http"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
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
