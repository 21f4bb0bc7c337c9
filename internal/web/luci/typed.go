package luci

import (
	"html"
	"net/url"
	"regexp"
	"strings"

	"fangnetz/internal/model/conf"
)

// A page that returns what the user has typed has conf.Redacted in the place of each password. No editor saves that.

const (
	xmlName = `[\pL_][\pL\d_.:-]*`
	// looseValue is a quoted value with any stray text after it, or else a value whose quotes are wrong.
	looseValue = `(?:"[^"]*"|'[^']*')(?:\s.*?)??|.+?`
	// looseEnd is the next attribute, the end of a tag or comment, or the end of the line.
	looseEnd = `(?:\s+|["'])` + xmlName + `\s*=|\s*(?:--|[/?])?>\s*(?:<|$)|$`
)

var (
	// looseAttribute matches an attribute in a text that need not be well-formed, which conf.Spans requires. Its groups
	// are the element of a first attribute, the key, the value and what ends the value.
	looseAttribute = regexp.MustCompile(`(?m)(?:<(` + xmlName + `)\s+)?(` + xmlName + `)\s*=\s*(` + looseValue + `)(` + looseEnd + `)`)
	// noPassword matches an empty value, and a placeholder with at most a slip of the keyboard.
	noPassword = regexp.MustCompile(`^(""|'')$|^["']?.?\*+[0-9]+\*+.?(["']|$)`)
)

const retypeValue = `"` + conf.Redacted + `"`

// textWithoutPasswords removes the typed passwords from the content of the XML editor.
func textWithoutPasswords(text string) string {
	var out strings.Builder
	element := ""
	for {
		at := looseAttribute.FindStringSubmatchIndex(text)
		if at == nil {
			return out.String() + text
		}
		group := func(n int) string { return text[max(0, at[2*n]):max(0, at[2*n+1])] }
		if group(1) != "" {
			element = group(1)
		}
		key, value := group(2), group(3)
		secret := isPassword(element, key) || conf.EmbedsSecret(key, html.UnescapeString(strings.Trim(value, `"'`)))
		if secret && !noPassword.MatchString(value) {
			value = retypeValue
		}
		if strings.Contains(group(4), ">") {
			element = ""
		}
		out.WriteString(text[:at[6]] + value)
		text = text[at[7]:]
	}
}

// removePasswords removes the typed passwords from the fields of either editor. It needs no session.
func removePasswords(fields url.Values) {
	for name := range fields {
		value := fields.Get(name)
		key, isAttribute := strings.CutPrefix(name, "is.")
		other := strings.TrimSpace(fields.Get("other"))
		switch {
		case value == "":
		case name == "text":
			fields.Set(name, textWithoutPasswords(value))
		case isAttribute && !fields.Has("was."+key), // only a password field lacks its former value
			isAttribute && conf.EmbedsSecret(key, value),
			name == "other value" && (conf.IsSecret(other) || conf.EmbedsSecret(other, value)):
			fields.Set(name, conf.Redacted)
		}
	}
}
