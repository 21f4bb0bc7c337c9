package main

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

// omittedFromJSON lists the fields of the status that --json does not print. GET /v1/status has most of them.
var omittedFromJSON = []string{
	"Status.Local", "Status.ConfigReadable", "Status.WaitingCause", "Status.KeptUntil", "Status.EndedAt", "Status.OutageProblem",
	"Status.LinksDown", "Status.Lasting", "Status.KeptRecords", "Status.BackupDir", "Status.BackupLocal", "Status.BackupKeep",
	"Manager.MemberRefusal", "Manager.MixedReleases", "Manager.StopMigrates",
	"Member.Known", "Member.Damage", "Member.NeededForQuorum", "Member.LeftRunning",
	"Service.Manual", "Service.MaxRestarts", "Service.Discrepancy", "Service.FailedResources", "Service.AwaitsCapacity",
	"Service.AwaitedNode", "Service.RestartsAt", "Service.Stranded", "Service.StrandedBy", "Service.VMs", "Service.Domain", "Service.Backup",
	"Fencing.Wait", "Fencing.NoDevice", "Fencing.Running",
}

// TestEachFieldIsPrintedOrOmitted changes one field of a status at a time, and compares the output.
func TestEachFieldIsPrintedOrOmitted(t *testing.T) {
	parts := map[string]func(*cluster.Status) reflect.Value{
		"Status":  func(st *cluster.Status) reflect.Value { return reflect.ValueOf(st) },
		"Cluster": func(st *cluster.Status) reflect.Value { return reflect.ValueOf(&st.Cluster) },
		"Manager": func(st *cluster.Status) reflect.Value { return reflect.ValueOf(&st.Manager) },
		"Member":  func(st *cluster.Status) reflect.Value { return reflect.ValueOf(&st.Members[0]) },
		"Service": func(st *cluster.Status) reflect.Value { return reflect.ValueOf(&st.Services[0]) },
		"Fencing": func(st *cluster.Status) reflect.Value { return reflect.ValueOf(&st.Fencing[0]) },
	}
	render := func(edit func(*cluster.Status)) string {
		st := cluster.Status{Manager: cluster.Manager{Running: true}, Members: make([]cluster.Member, 1), Services: make([]cluster.Service, 1), Fencing: make([]cluster.Fencing, 1)}
		edit(&st)
		var out strings.Builder
		renderJSON(&out, st, options{})
		return out.String()
	}
	plain := render(func(*cluster.Status) {})
	for name, part := range parts {
		render(func(sample *cluster.Status) {
			for i, field := range reflect.VisibleFields(part(sample).Type().Elem()) {
				printed := render(func(st *cluster.Status) { change(part(st).Elem().Field(i)) }) != plain
				if path := name + "." + field.Name; printed == slices.Contains(omittedFromJSON, path) {
					t.Errorf("%s: printed is %v; either print it, or list it in omittedFromJSON", path, printed)
				}
			}
		})
	}
}

// change gives a value and all its parts another content.
func change(v reflect.Value) {
	switch {
	case !v.CanSet():
	case v.CanInt():
		v.SetInt(v.Int() + 1)
	case v.CanUint():
		v.SetUint(v.Uint() + 1)
	case v.Kind() == reflect.Bool:
		v.SetBool(!v.Bool())
	case v.Kind() == reflect.String:
		v.SetString("x")
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case v.Kind() == reflect.Slice:
		v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			change(v.Field(i))
		}
	}
}
