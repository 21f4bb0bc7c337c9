package luci

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"fangnetz/internal/host/resource"
	"fangnetz/internal/model/conf"
)

// fieldErrors holds why the values of a form were refused, by the name of the field.
type fieldErrors map[string]string

func (fieldErrors) Error() string { return "Nothing was saved. Correct the marked fields." }

func (e fieldErrors) Unwrap() error { return problem{http.StatusBadRequest, e.Error()} }

// ignored returns the attributes among `keys` whose value the cluster would ignore or misread, with the reason.
// `path` is that of their element in `text`.
func (q *request) ignored(text []byte, path string, keys []string) (fieldErrors, error) {
	doc, err := conf.Parse("cluster.conf", text)
	if err != nil {
		return nil, problem{http.StatusBadRequest, err.Error()}
	}
	root := doc.Root()
	e, err := find(root, path)
	if err != nil {
		return nil, err
	}
	config, faults := doc.Config()
	blocking := faults.Blocking()
	faults = slices.DeleteFunc(faults, func(f conf.Fault) bool { return !f.Ignored })
	for _, f := range (resource.Reader{Agents: q.site.agents.resources(q.Context()), Strict: true}).Read(root).Faults {
		if f.Invalid {
			faults = append(faults, doc.Fault(conf.Warning, f.At, f.Key, f.Message))
		}
	}
	for _, f := range q.site.agents.fields(q.Context(), root, e.Name(), e.Attrs()) {
		if why := f.agentKind.Mismatch(f.Name, f.Value); why != "" {
			faults = append(faults, doc.Fault(conf.Warning, e, f.Name, why))
		}
	}
	// The fault of a duplicate name is at the later element, which need not be the edited one.
	parent, _ := find(root, path[:max(0, strings.LastIndex(path, "/"))])
	twins := slices.DeleteFunc(parent.All(e.Name()), func(o conf.Element) bool { return o == e || identity(o) != identity(e) })
	wrong := fieldErrors{}
	for _, key := range keys {
		f, found := faultAt(doc, faults, key, e)
		if !found && len(twins) > 0 && slices.Contains(identityKeys, key) {
			f, found = faultAt(doc, slices.Concat(faults, blocking), key, append(twins, e)...)
		}
		if found {
			wrong[key] = config.Secrets.Redact(cmp.Or(f.Problem, f.Message))
		}
	}
	return wrong, nil
}

// faultAt returns the first fault at an attribute of one of the elements.
func faultAt(doc *conf.Document, faults conf.Faults, key string, elements ...conf.Element) (conf.Fault, bool) {
	for _, e := range elements {
		at := doc.Fault(conf.Warning, e, key, "").Position()
		if i := slices.IndexFunc(faults, func(f conf.Fault) bool { return f.Position() == at }); i >= 0 {
			return faults[i], true
		}
	}
	return conf.Fault{}, false
}
