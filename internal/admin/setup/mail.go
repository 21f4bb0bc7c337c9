package setup

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"fangnetz/internal/sys/ssh"
)

// ShippedMail is where the packages install the mail script.
const ShippedMail = "/usr/share/doc/fangnetz/alert/mail"

// releasedMail has the first half of the SHA-256 of each released mail script that has a recipientLine.
var releasedMail = []string{
	"a8bbed01629dace162402356554e45c8", // 0.3
	"98d94be2071859d3e4ba5293851c2300", // 0.4
	"df1ee9a0e771c10e834040d1bc9a0c1c", // 0.5, 0.6
	"2c100ed60b61b2c583fb909d2a104739", // 0.7
	"4a77e0dd8993304e55fcf2887ec9c95a", // 0.8, 0.9
	"a783617bd8ad528a3488e6baf5911470", // 0.10, 0.11
	"8a83ebda77712585141511f7bb9736fc", // 0.12
}

const shippedRecipient = `: "${ALERT_TO:=root}"`

// recipientLine matches shippedRecipient with any plain addresses, and the line that WithRecipient writes.
var recipientLine = regexp.MustCompile(`(?m)^(: "\$\{ALERT_TO:=[^}$` + "`" + `\n]*\}"|ALERT_TO=('[^'\n]*'|\\')+)$`)

// CheckRecipients accepts mail addresses and local user names, separated by commas.
func CheckRecipients(addresses string) error {
	// The pattern excludes what mail(1) would take for an option, a file or a command.
	mailAddress := regexp.MustCompile(`^[\pL\pN_][\pL\pN_.+'=&-]*(@[\pL\pN][\pL\pN.-]*)?$`)
	for address := range strings.SplitSeq(addresses, ",") {
		if !mailAddress.MatchString(address) {
			return fmt.Errorf("%q is not a mail address such as admin@example.com", address)
		}
	}
	return nil
}

// WithRecipient returns a mail script that writes to addresses.
func WithRecipient(script, addresses string) string {
	return recipientLine.ReplaceAllLiteralString(script, "ALERT_TO="+ssh.Quote(addresses))
}

// IsReleasedMail reports whether a script differs from a released mail script in at most its recipient.
func IsReleasedMail(script string) bool {
	sum := sha256.Sum256([]byte(recipientLine.ReplaceAllLiteralString(script, shippedRecipient)))
	return slices.Contains(releasedMail, fmt.Sprintf("%x", sum[:16]))
}
