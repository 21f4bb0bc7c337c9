package wiretest

import (
	"errors"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Forecast is wire.Forecaster for a fake cmand. A real resource manager decides, in a cluster whose nodes are all
// members. Services that are not listed are disabled.
func Forecast(active string, services []cluster.Service, next []byte) ([]cluster.Impact, error) {
	m, err1 := rgmanager.New(active)
	doc, err2 := conf.Parse("next", next)
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	st := cluster.Status{Quorate: true}
	for _, n := range m.Conf().Nodes {
		st.Members = append(st.Members, cluster.Member{ID: n.ID, Online: true, Manager: true})
	}
	for _, name := range m.Names() {
		st.Services = append(st.Services, cluster.Service{Name: name, State: cluster.Disabled})
	}
	for _, s := range services {
		if s.State == cluster.Stopped {
			s.Owner = 0
		}
		st.Services = append(st.Services, s)
	}
	m.LoadState(st)
	return m.Impacts(string(doc.WithVersion(m.Conf().Version + 1)))
}
