package lab

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

var consoleShots = flag.String("shots", "", "write pictures of the console page to this directory")

// luciTab is a Chromium tab on the public link, in which root is logged in to luci.
type luciTab struct {
	t   *testing.T
	ctx context.Context
	url string
}

// startLuci starts both processes of luci on a host. Its PAM service accepts any password.
func startLuci(t *testing.T, h *Host) {
	shell(t, h, `set -e; id luci || useradd --system luci; install -d -o luci /run/luci
printf 'auth required pam_permit.so\naccount required pam_permit.so\n' >/etc/pam.d/luci
setsid luci login </dev/null >>/var/log/luci.log 2>&1 &
setsid setpriv --reuid luci --regid luci --clear-groups luci --certificate /run/luci/host.pem </dev/null >>/var/log/luci.log 2>&1 &`)
	awaitScript(t, h, "test -S /run/luci/login && grep 'web browser' /var/log/luci.log")
}

// openLuci starts luci on a host, and logs in.
func openLuci(t *testing.T, h *Host) luciTab {
	startLuci(t, h)
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.NoSandbox, chromedp.IgnoreCertErrors, chromedp.DisableGPU,
		chromedp.Flag("no-proxy-server", true), chromedp.StartTimeout(2*time.Minute))
	ctx, cancel := chromedp.NewExecAllocator(context.Background(), options...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	must(t, chromedp.Do(ctx))
	must(t, chromedp.Listen(ctx, func(ev any) {
		switch ev := ev.(type) {
		case *log.EventEntryAdded:
			if strings.Contains(ev.Entry.Text, "Content Security Policy") {
				t.Error(ev.Entry.Text)
			}
		case *runtime.EventExceptionThrown:
			t.Errorf("the script fails: %v", ev.ExceptionDetails)
		}
	}))
	_, err := chromedp.Call(ctx, log.Enable, struct{}{})
	must(t, err)
	b := luciTab{t, ctx, "https://" + h.Address(Public) + ":8084"}
	b.do(chromedp.EmulateViewport(1440, 900), chromedp.Navigate(b.url), chromedp.SendKeys(chromedp.CSS("[name=user]"), "root"),
		chromedp.SendKeys(chromedp.CSS("[name=password]"), "any"), chromedp.Click(chromedp.CSS("button")))
	b.awaitText("Log out")
	return b
}

func (b luciTab) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, time.Minute)
	defer cancel()
	must(b.t, chromedp.Do(ctx, steps...))
}

func (b luciTab) number(expression string) float64 {
	b.t.Helper()
	n, err := chromedp.Run(b.ctx, chromedp.Evaluate[float64](expression))
	must(b.t, err)
	return n
}

func (b luciTab) await(expression string) {
	b.t.Helper()
	eventually(b.t, time.Minute, expression, func() string {
		holds, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](expression))
		if holds {
			return ""
		}
		text, _ := chromedp.Run(b.ctx, chromedp.Evaluate[string]("document.body.innerText"))
		return fmt.Sprint(err, "; the page shows\n", text)
	})
}

func (b luciTab) awaitText(text string) {
	b.t.Helper()
	b.await(fmt.Sprintf("document.body.innerText.includes(%q)", text))
}

// checkLayout requires that the page and the guest's screen fit a phone and a desktop.
func (b luciTab) checkLayout() {
	for _, width := range []int64{390, 1440} {
		b.do(chromedp.EmulateViewport(width, 900))
		b.await(fmt.Sprintf(`(w => document.documentElement.scrollWidth <= %d && w < %[1]d && w > %[1]d / 2)(document.querySelector("#screen canvas").clientWidth)`, width))
		if *consoleShots != "" {
			picture, err := chromedp.Run(b.ctx, chromedp.FullScreenshot(100))
			allSucceed(b.t, err, os.WriteFile(filepath.Join(*consoleShots, fmt.Sprintf("console-%d.png", width)), picture, 0o644))
		}
	}
}
