package luci

import (
	"net/http"
	"slices"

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
	wrong := fieldErrors{}
	for _, key := range keys {
		at := doc.Fault(conf.Warning, e, key, "").Position()
		if i := slices.IndexFunc(faults, func(f conf.Fault) bool { return f.Position() == at }); i >= 0 {
			wrong[key] = config.Secrets.Redact(faults[i].Message)
		}
	}
	return wrong, nil
}
