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
	"fangnetz/internal/model/domxml"
)

const hostModel = "host model" // subject of the fact that holds libvirt's description of the node's CPU

// processors records the input of Baseline.
func processors(ctx context.Context, h *host, out *notes) error {
	if !slices.ContainsFunc(h.vms(), func(m vm) bool { return !m.alone }) {
		return nil
	}
	text, _ := h.Run(ctx, "virsh", "-c", conf.DefaultURI, "domcapabilities") // the libvirt check reports a failure
	if cpu := domxml.HostModel(text); cpu != "" {
		out.fact(hostModel, "cpu", oneLine(cpu))
		out.fact(hostModel, "name", readiness.HostCPU(h.Root))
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
