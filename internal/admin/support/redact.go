package support

import (
	"path/filepath"
	"regexp"
	"slices"

	"fangnetz/internal/model/conf"
)

// These patterns cover secrets that are not in cluster.conf, such as those that a script logs.
var (
	passwordAssignment = regexp.MustCompile(`(?i)((?:\bpass|passw(?:or)?d|passphrase|secret|community)=)(?:(\\?["'])[^\n]*?(\\?["'])|[^\s"'\\]+)`)
	privateKey         = regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|\z)`)
)

// readConfigs returns the redacted cluster.conf and the secrets of all its stored versions. The old secrets
// are needed because logs may predate a password change.
func (h Host) readConfigs() (config string, secrets []*conf.Secrets) {
	config = "[omitted: the file cannot be read or parsed, so its passwords cannot be removed; run ccs_tool check]\n"
	stored, _ := filepath.Glob(filepath.Join(h.StateDir, "config", "*.conf"))
	for _, path := range append(stored, h.Config) {
		text, err := conf.ReadFile(path)
		if err != nil {
			continue
		}
		doc, err := conf.Parse(path, text)
		if err != nil {
			continue
		}
		if c, _ := doc.Config(); !slices.ContainsFunc(secrets, c.Secrets.Equal) {
			secrets = append(secrets, c.Secrets)
		}
		if path == h.Config {
			config = doc.RedactedText()
		}
	}
	return config, secrets
}

func redact(text string, secrets []*conf.Secrets) string {
	for _, s := range secrets {
		text = s.Redact(text)
	}
	text = passwordAssignment.ReplaceAllString(text, "${1}${2}"+conf.Redacted+"${3}")
	return privateKey.ReplaceAllString(text, conf.Redacted)
}
