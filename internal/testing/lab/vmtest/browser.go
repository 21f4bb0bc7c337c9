package main

import (
	"context"
	"strings"
	"time"

	"github.com/chromedp/chromedp"

	"fangnetz/internal/sys/wait"
	"fangnetz/internal/testing/lab"
)

// logIn runs the step `browser# USER PASSWORD [CODE]`, whose words the shell of host1 expands. It fills in the form of
// host1's luci in Chromium, and returns the refusal, or "logged in". The page stays open until the next such step.
func (r *reader) logIn(ctx context.Context, words string) (string, error) {
	host := r.lab.Hosts[0]
	words, err := on(ctx, host, "echo "+words)
	if err != nil {
		return "", err
	}
	r.closePage()
	browser, cancel := chromedp.NewExecAllocator(context.WithoutCancel(ctx), append(chromedp.DefaultExecAllocatorOptions[:], chromedp.NoSandbox, chromedp.IgnoreCertErrors,
		chromedp.DisableGPU, chromedp.Flag("no-proxy-server", true), chromedp.StartTimeout(2*time.Minute))...)
	page, closeTab := chromedp.NewContext(browser)
	r.page, r.closePage = page, func() {
		closeTab()
		cancel()
	}
	defer context.AfterFunc(ctx, r.closePage)()
	ctx = page
	steps := []chromedp.Action[chromedp.Void]{chromedp.Navigate("https://" + host.Address(lab.Public) + ":8084")}
	fields := []string{"user", "password", "code"}
	for i, word := range strings.SplitN(strings.TrimSpace(words), " ", len(fields)) {
		steps = append(steps, chromedp.SendKeys(chromedp.CSS("[name="+fields[i]+"]"), word))
	}
	if err := chromedp.Do(ctx, steps...); err != nil {
		return "", err
	}
	if _, err := chromedp.RunResponse(ctx, chromedp.Click(chromedp.CSS("button"))); err != nil {
		return "", err
	}
	const result = `document.querySelector('form[action="/logout"]') ? "logged in" : document.querySelector(".banner").innerText`
	text, err := chromedp.Run(ctx, chromedp.Evaluate[string](result))
	return text + "\n", err
}

// awaitPage runs the step `page# TEXT`. It waits until the open page shows the text, and returns the page's verdicts.
func (r *reader) awaitPage(ctx context.Context, text string) (string, error) {
	const verdicts = `[...document.querySelectorAll("[data-verdict]")].map(e => e.innerText.trim().split("\n")[0] + "\n").join("")`
	for {
		shown, _ := chromedp.Run(r.page, chromedp.Evaluate[string](`document.body.innerText`)) // it fails during a navigation
		if strings.Contains(shown, text) {
			return chromedp.Run(r.page, chromedp.Evaluate[string](verdicts))
		}
		if err := wait.Sleep(ctx, 100*time.Millisecond); err != nil {
			return shown, err
		}
	}
}
