package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/admin/setup"
	"fangnetz/internal/host/alert"
	"fangnetz/internal/sys/wait"
)

const mailScript = alert.Dir + "/mail"

// surveyMail prints whether mail(1) is missing, the shipped script and the installed one, separated by NUL bytes. A
// dangling link counts as a script of the site.
const surveyMail = adminPath + `command -v mail >/dev/null || printf missing; printf '\0'; cat ` + setup.ShippedMail + ` || exit; printf '\0'
f=` + mailScript + `; if [ -e $f ]; then cat $f; elif [ -L $f ]; then echo link; fi`

// installMail installs $n bytes of standard input. cmannotifyd skips the temporary file because of its tilde.
const installMail = `set -e; umask 022; f=` + mailScript + `; mkdir -p ` + alert.Dir + `; t=$f.$$~; trap 'rm -f $t' EXIT
cat >$t; [ "$(wc -c <$t)" -eq $n ]; chmod 755 $t; sync -d $t; mv -f $t $f; systemctl --quiet enable --now cmannotifyd`

// testMail runs only the mail script, because cmannotifyd --test would also run a script that pages somebody.
const testMail = adminPath + `ALERT_ALARM=test ALERT_CODE=test ALERT_SEVERITY=notice ALERT_ACTION='This is only a test.' ` +
	`ALERT_TEXT="test message from $(uname -n)" ` + mailScript + ` >&2`

// setMail implements --setmail. A node that cannot be set up does not hold up the others.
func (c *command) setMail(ctx context.Context, addresses string) error {
	if len(c.q.operands) > 0 {
		return errors.New("write ccs --setmail ADDRESS, and separate several addresses with commas")
	}
	if err := setup.CheckRecipients(addresses); err != nil {
		return err
	}
	root, err := c.loadCluster(ctx)
	if err != nil {
		return err
	}
	p := c.beginPreflight(ctx, nodeNames(root))
	names := p.reached()
	if len(names) > 0 && !c.q.has("dry-run") { // otherwise two commands could leave the nodes with different addresses
		unlock, err := p.hosts[slices.Min(names)].lock(ctx)
		if err != nil {
			return err
		}
		defer unlock()
	}
	for i, err := range wait.Map(names, len(names), func(name string) error { return c.setMailOn(ctx, p.hosts[name], addresses) }) {
		switch {
		case err != nil:
			p.add(names[i], "%v", err)
		case c.q.has("dry-run"):
			c.println("%s would send its mail to %s. Nothing was changed.", names[i], addresses)
		default:
			c.println("%s sends its mail to %s, and has sent a test message.", names[i], addresses)
		}
	}
	if len(p.problems) > 0 {
		return errors.New("cannot set up the mail on every node; repeat the command after a repair:\n  " + strings.Join(p.problems, "\n  "))
	}
	return nil
}

func (c *command) setMailOn(ctx context.Context, h *shellHost, addresses string) error {
	survey, err := h.script(ctx, surveyMail, "")
	missing, scripts, _ := strings.Cut(survey, "\x00")
	shipped, installed, _ := strings.Cut(scripts, "\x00")
	script := setup.WithRecipient(shipped, addresses)
	switch {
	case err != nil:
		return fmt.Errorf("cannot read the mail script: %w", err)
	case missing != "":
		return errors.New("it has no mail program; install bsd-mailx (on RHEL, s-nail), and a mail server or relay such as postfix")
	case script == shipped:
		return fmt.Errorf("%s has no line for the recipient; reinstall the package", setup.ShippedMail)
	case installed != "" && !setup.IsReleasedMail(installed) && setup.WithRecipient(installed, addresses) != script:
		return fmt.Errorf("%s has local changes, and is kept; edit its address yourself, or move it away", mailScript)
	case c.q.has("dry-run"):
		return nil
	}
	if _, err := h.script(ctx, fmt.Sprintf("n=%d; %s", len(script), installMail), script); err != nil {
		return fmt.Errorf("cannot install %s and start cmannotifyd: %w", mailScript, err)
	}
	if _, err := h.script(ctx, testMail, ""); err != nil {
		return fmt.Errorf("the script is installed, but its test message has failed: %w", err)
	}
	return nil
}
