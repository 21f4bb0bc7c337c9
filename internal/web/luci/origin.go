package luci

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

// origin is the text from which a form was made. A submitted form changes its origin, and the difference is merged
// into the draft, so that an old form undoes nothing silently.
type origin struct {
	// seen is the form's field of that name: the draft's base version, a digest of its text, and in the XML editor
	// a digest of the masked base version.
	seen   string
	text   []byte
	masker *masker // knows the form's placeholders; guarded by session.mu
}

// keptOrigins limits the origins that a session remembers.
const keptOrigins = 20

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:8])
}

// open makes the draft the origin of a new form, and returns the form's field "seen".
func (q *request) open(d draft, masked string) string {
	one := q.session
	seen := fmt.Sprintf("%d-%s-%s", d.base, digest(one.token+string(d.text)), digest(masked))
	one.mu.Lock()
	defer one.mu.Unlock()
	others := slices.DeleteFunc(one.origins, func(o origin) bool { return o.seen == seen })
	one.origins = append(others[max(0, len(others)+1-keptOrigins):], origin{seen, d.text, &one.masker})
	return seen
}

// origin returns the origin of the submitted form. A form that names none applies to the draft.
func (q *request) origin(d draft) (origin, error) {
	seen := q.PostFormValue("seen")
	q.session.mu.Lock()
	known := append(slices.Clone(q.session.origins), origin{"", d.text, &masker{}})
	q.session.mu.Unlock()
	if i := slices.IndexFunc(known, func(o origin) bool { return o.seen == seen }); i >= 0 {
		return known[i], nil
	}
	// The form's session has ended with its draft, but cmand keeps the draft's base version.
	version := conf.Atoi(seen)
	old, err := q.configVersion(version)
	if err != nil || old.Version != version {
		return origin{}, problem{http.StatusConflict, fmt.Sprintf("This form is based on version %d, which is unavailable. Copy your changes into a new form.", version)}
	}
	m := &masker{}
	if !strings.HasSuffix(seen, digest(m.mask(string(old.Text)))) {
		m = &masker{} // that session has numbered the passwords differently, so no placeholder is valid
	}
	return origin{seen, old.Text, m}, nil
}

// apply merges the changes between a form's origin and `edited` into the draft, and saves that in the session.
func (q *request) apply(d draft, o origin, edited []byte) error {
	if o.seen != "" && conf.Atoi(o.seen) != d.base {
		d.noteMerge()
	}
	if err := d.merge(o.text, edited, d.text); err != nil {
		return err
	}
	q.keep(d)
	return nil
}
