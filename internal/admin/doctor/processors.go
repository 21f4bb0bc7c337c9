package doctor

import (
	"context"
	"encoding/xml"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

const hostModel = "host model" // subject of the fact that holds libvirt's description of the node's CPU

// processors records this node's CPU model for each VM that uses host-passthrough and may run on other
// nodes. Compare warns if the models differ, because live migration may then crash the guest. It also records
// the input of Baseline.
func processors(ctx context.Context, h *host, out *notes) error {
	model := readiness.HostCPU(h.Root)
	for _, m := range h.vms() {
		if m.domain.SeesHostCPU() && !m.alone && model != "" {
			out.fact("processor", m.FullName(), model)
		}
	}
	if !slices.ContainsFunc(h.vms(), func(m vm) bool { return !m.alone }) {
		return nil
	}
	text, _ := h.Run(ctx, "virsh", "-c", conf.DefaultURI, "domcapabilities") // the libvirt check reports a failure
	var caps struct {
		Modes []struct {
			Name    string `xml:"name,attr"`
			Model   string `xml:"model"`
			Content string `xml:",innerxml"`
		} `xml:"cpu>mode"`
	}
	if xml.Unmarshal([]byte(text), &caps) != nil {
		return nil
	}
	for _, mode := range caps.Modes {
		if mode.Name == "host-model" && mode.Model != "" {
			out.fact(hostModel, "cpu", "<cpu>"+oneLine(mode.Content)+"</cpu>")
			out.fact(hostModel, "name", model)
		}
	}
	return nil
}

func oneLine(element string) string {
	return strings.ReplaceAll(strings.Join(strings.Fields(element), " "), "> <", "><")
}

// Baseline asks the local libvirtd for a CPU model that all examined nodes support. It returns no finding if
// their CPUs are alike. `ask` is hypervisor.BaselineCPU except in tests.
func Baseline(ctx context.Context, ask func(context.Context, []string) (string, error), all []cluster.Examination) []cluster.Finding {
	var nodes, cpus []string
	kinds := map[[2]string]bool{}
	for _, e := range all {
		if facts := e.Facts[hostModel]; facts["cpu"] != "" {
			nodes, cpus = append(nodes, e.Node), append(cpus, facts["cpu"])
			kinds[[2]string{facts["name"], facts["cpu"]}] = true
		}
	}
	if len(kinds) < 2 {
		return nil
	}
	f := cluster.Finding{Severity: cluster.FoundAdvice, Check: "processors", Text: "the CPUs of " + strings.Join(nodes, ", ") + " differ"}
	if model, element, err := commonCPU(ctx, ask, cpus); err != nil {
		f.Text += ", and libvirt finds no common model: " + oneLine(err.Error())
		f.Command = "virsh domcapabilities | grep \"usable='yes'\" # on each node"
	} else {
		f.Text += "; all of them support the CPU model " + model + " with the features below, so a VM that uses it can migrate between them"
		f.Command = "virsh edit VM # then restart the VM: " + element
	}
	return []cluster.Finding{f}
}

// commonCPU returns libvirt's baseline of some <cpu> elements, as the name of a model and as an element.
func commonCPU(ctx context.Context, ask func(context.Context, []string) (string, error), cpus []string) (model, element string, err error) {
	text, err := ask(ctx, cpus)
	if err != nil {
		return "", "", err
	}
	var cpu struct {
		Model string `xml:"model"`
	}
	if xml.Unmarshal([]byte(text), &cpu) != nil || cpu.Model == "" {
		return "", "", fmt.Errorf("libvirt returned %.80q", text)
	}
	return cpu.Model, oneLine(text), nil
}
