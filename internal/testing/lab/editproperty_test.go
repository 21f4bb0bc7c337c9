package lab

import (
	"fmt"
	"html"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

const editSteps = 150

// facts maps the subjects of a configuration, named as in ccs_tool diff, to their values. An absent subject has the value "".
type facts map[string]string

const present = "present"

var (
	factObjects = regexp.MustCompile(`<(service|fencedevice) [^>]*name="(\w+)"`)
	factValues  = regexp.MustCompile(`(post_join_delay|status_poll_interval)="(\d+)"`)
	factVersion = regexp.MustCompile(`config_version="\d+"`)
)

func factsIn(text string) facts {
	f := facts{}
	for _, m := range factObjects.FindAllStringSubmatch(text, -1) {
		f[map[string]string{"service": "service:", "fencedevice": "fencedevice "}[m[1]]+m[2]] = present
	}
	for _, m := range factValues.FindAllStringSubmatch(text, -1) {
		f[m[1]] = m[2]
	}
	return f
}

// factEdit sets one fact, with options of ccs or by replacing a pattern in the text.
type factEdit struct{ subject, value, options, pattern, replacement string }

func (e factEdit) apply(text string) string {
	return regexp.MustCompile(e.pattern).ReplaceAllString(text, e.replacement)
}

// editedCopy is a file that an administrator has copied and edited.
type editedCopy struct {
	host  *Host
	file  string
	base  int
	edits facts
}

// editors are the administrators of TestNoEditIsLost, and what each has yet to activate.
type editors struct {
	editedCluster
	t       *testing.T
	rng     *rand.Rand
	serial  int
	stopped *Host
	pending map[*Host]facts        // edits of a host's cluster.conf that are neither active nor reported as lost
	had     map[*Host]map[int]bool // the versions that have been active on a host
	copies  []editedCopy
	draft   facts
	counts  map[string]int
}

// editOutcome is the result of one step.
type editOutcome struct {
	output    string
	activated facts // nil unless the command has reported an activation
	unbased   bool  // cmand was not told the base
	// missedBase is set if that cmand was stopped while the base was active. It then takes a value of that version for an edit.
	missedBase bool
}

// TestNoEditIsLost interleaves the edits of three nodes, copies and luci's draft, and stops and starts cmand. After each step:
//
//   - A reported activation has all its edits, and a failed command has changed nothing.
//   - Nothing else has changed, unless a text without a known base has printed that. That is never a running service.
//   - A pending edit is active, is still in the file, or is reported by the next edit on its host.
func TestNoEditIsLost(t *testing.T) {
	prereq.Long(t)
	e := &editors{t: t, rng: rand.New(rand.NewPCG(faultSeed(t), 0)), pending: map[*Host]facts{}, had: map[*Host]map[int]bool{},
		draft: facts{}, counts: map[string]int{}}
	e.editedCluster = newEditedCluster(t, false)
	for _, h := range e.Hosts {
		e.pending[h], e.had[h] = facts{}, map[int]bool{1: true}
	}
	startLuci(t, e.host1)
	e.browse("/login", "user=root", "password=any")
	steps := []func() editOutcome{e.editPending, e.editPending, e.editAndActivate, e.editAndActivate, e.activatePending, e.changeLive, e.editManually,
		e.makeCopy, e.activateCopy, e.editDraft, e.pushDraft, e.stopOrStart}
	for range editSteps {
		e.check(pick(e.rng, steps))
	}
	if e.stopped != nil {
		e.check(e.stopOrStart)
	}
	for _, h := range slices.Concat(e.Hosts, e.Hosts) {
		e.check(func() editOutcome { return e.ccs(h, nil, "--sync --activate") })
	}
	t.Log("totals:", e.counts)
	for h, left := range e.pending {
		if len(left) > 0 {
			t.Errorf("%s still has the pending edits %v", h.Name, left)
		}
	}
	if e.counts["activated"] < editSteps/10 || e.counts["reported as lost"] == 0 {
		t.Error("the run has tested too little")
	}
}

func pick[T any](rng *rand.Rand, among []T) T { return among[rng.IntN(len(among))] }

func (e *editors) members() []*Host {
	return slices.DeleteFunc(slices.Clone(e.Hosts), func(h *Host) bool { return h == e.stopped })
}

func (e *editors) active() (int, facts) {
	version, text := activeOn(e.t, e.members()[0])
	return version, factsIn(text)
}

func (e *editors) read(h *Host, file string) string {
	text, err := h.ReadFile(file)
	must(e.t, err)
	return text
}

// check runs a step, and compares the configurations before and after it.
func (e *editors) check(step func() editOutcome) {
	_, before := e.active()
	o := step()
	version, after := e.active()
	for _, h := range e.members() {
		e.had[h][version] = true
	}
	for subject, value := range o.activated {
		if after[subject] != value {
			e.t.Fatalf("%s is %q after an activation of %q", subject, after[subject], value)
		}
	}
	all := maps.Clone(before)
	maps.Copy(all, after)
	for subject := range all {
		if _, meant := o.activated[subject]; meant || before[subject] == after[subject] {
			continue
		}
		vital := after[subject] == "" && strings.HasPrefix(subject, "service:run")
		printed := regexp.MustCompile(`undone an earlier change: .*` + subject + ` `).MatchString(o.output)
		switch mayUndo := o.unbased && !vital; {
		case mayUndo && printed:
			e.counts["undone with a warning"]++
		case mayUndo && o.missedBase && after[subject] != "":
			e.counts["restored from a missed version"]++
		default:
			e.t.Fatalf("%s has changed from %q to %q, which nobody has asked for", subject, before[subject], after[subject])
		}
	}
	if o.activated != nil {
		e.counts["activated"]++
	}
	if strings.Contains(o.output, "ccs_tool update --force") {
		e.counts["refused as stale"]++
	}
	for subject := range after {
		if strings.HasPrefix(subject, "service:run") && before[subject] == "" {
			awaitStarted(e.t, e.members()[0], subject)
		}
	}
	for _, pending := range e.pending {
		maps.DeleteFunc(pending, func(subject, value string) bool {
			return o.activated != nil && after[subject] == value && before[subject] != value
		})
	}
}

// newEdit returns an edit with a name or value that no other has.
func (e *editors) newEdit() factEdit {
	e.serial++
	n := strconv.Itoa(200 + e.serial)
	switch e.rng.IntN(6) {
	case 0:
		return factEdit{"service:run" + n, present, "--addservice run" + n, "</rm>", `<service name="run` + n + `"/></rm>`}
	case 1:
		return factEdit{"service:off" + n, present, "--addservice off" + n + " autostart=0", "</rm>", `<service name="off` + n + `" autostart="0"/></rm>`}
	case 2:
		return factEdit{"fencedevice f" + n, present, "--addfencedev f" + n + " agent=fence_kdump", "</fencedevices>", `<fencedevice name="f` + n + `" agent="fence_kdump"/></fencedevices>`}
	}
	return e.newValue()
}

func (e *editors) newValue() factEdit {
	e.serial++
	n := strconv.Itoa(200 + e.serial)
	key := pick(e.rng, []string{"post_join_delay", "status_poll_interval"})
	option := map[string]string{"post_join_delay": "--setfencedaemon ", "status_poll_interval": "--setrm "}[key]
	return factEdit{key, n, option + key + "=" + n, key + `="\d+"`, key + `="` + n + `"`}
}

func (e *editors) run(h *Host, script string) (ok bool, output string) {
	out := try(e.t, h, "sh", "-ec", script)
	e.t.Logf("%s# %s\n%s%sexit status %d", h.Name, script, out.Stdout, out.Stderr, out.Exit)
	if _, lost, warns := strings.Cut(out.Stderr, "warning: an update has replaced an edit"); warns {
		for _, subject := range e.missing(h) {
			if strings.Contains(lost, subject+" ") || strings.Contains(lost, "overwritten from another node") {
				delete(e.pending[h], subject)
				e.counts["reported as lost"]++
			}
		}
	}
	return out.Exit == 0, out.Stdout + out.Stderr
}

// missing returns the pending edits of a host that its file has lost.
func (e *editors) missing(h *Host) (subjects []string) {
	file := factsIn(e.read(h, confFile))
	for subject, value := range e.pending[h] {
		if file[subject] != value {
			subjects = append(subjects, subject)
		}
	}
	return subjects
}

// ccs edits a host's own cluster.conf. It must fail if that has lost a pending edit.
func (e *editors) ccs(h *Host, edit *factEdit, options string) editOutcome {
	lost, before := e.missing(h), e.read(h, confFile)
	from := pick(e.rng, []*Host{h, h, pick(e.rng, e.Hosts)})
	if from != h {
		options = "-h " + h.ClusterName() + " " + options
	}
	ok, output := e.run(from, "ccs "+options)
	for _, subject := range lost {
		named := strings.Contains(output, subject+" ") || strings.Contains(output, "overwritten from another node")
		if ok || !strings.Contains(output, "never activated") || !named {
			e.t.Fatalf("%s has lost the pending edit of %s, and ccs does not report that", h.Name, subject)
		}
		delete(e.pending[h], subject)
		e.counts["reported as lost"]++
	}
	if !ok && h != e.stopped && !strings.Contains(output, "never activated") {
		e.t.Fatal("the edit of a member's file is refused")
	}
	if edit != nil && (ok || e.read(h, confFile) != before) { // --sync writes the edit before it activates it
		e.pending[h][edit.subject] = edit.value
	}
	if !ok || !strings.Contains(options, "--activate") {
		return editOutcome{output: output}
	}
	activated := e.pending[h]
	e.pending[h] = facts{}
	return editOutcome{output: output, activated: activated}
}

func (e *editors) editPending() editOutcome {
	edit := e.newEdit()
	return e.ccs(pick(e.rng, e.Hosts), &edit, edit.options)
}

func (e *editors) editAndActivate() editOutcome {
	edit := e.newEdit()
	return e.ccs(pick(e.rng, e.Hosts), &edit, edit.options+pick(e.rng, []string{" --activate", " --sync --activate"}))
}

func (e *editors) activatePending() editOutcome {
	return e.ccs(pick(e.rng, e.Hosts), nil, "--sync --activate")
}

func (e *editors) changeLive() editOutcome {
	edit := e.newValue()
	object := map[string]string{"post_join_delay": "fence_daemon", "status_poll_interval": "rm"}[edit.subject]
	ok, output := e.run(pick(e.rng, e.members()), fmt.Sprintf("ccs -i --change %s %s=%s", object, edit.subject, edit.value))
	if !ok {
		e.t.Fatal("a change of the active configuration is refused")
	}
	return editOutcome{output: output, activated: facts{edit.subject: edit.value}}
}

// editManually edits a member's cluster.conf with an editor, which also activates the pending edits in it.
func (e *editors) editManually() editOutcome {
	h, edit := pick(e.rng, e.members()), e.newEdit()
	version, _ := e.active()
	activated := maps.Clone(e.pending[h])
	for _, subject := range e.missing(h) {
		delete(activated, subject)
	}
	maps.DeleteFunc(e.pending[h], func(subject, _ string) bool { return activated[subject] != "" })
	activated[edit.subject] = edit.value
	text := factVersion.ReplaceAllString(edit.apply(e.read(h, confFile)), fmt.Sprintf(`config_version="%d"`, version+1))
	must(e.t, h.WriteFile(confFile, text, 0o640))
	ok, output := e.run(h, pick(e.rng, []string{"ccs_tool update " + confFile, "cman_tool version -r"})+" # "+edit.options)
	if !ok {
		e.t.Fatal("a manual edit of a member's file is refused")
	}
	return editOutcome{output: output, activated: activated}
}

func (e *editors) makeCopy() editOutcome {
	version, text := activeOn(e.t, e.members()[0])
	edit := e.newEdit()
	c := editedCopy{pick(e.rng, e.Hosts), fmt.Sprint("/root/copy", e.serial), version, facts{edit.subject: edit.value}}
	must(e.t, c.host.WriteFile(c.file, text, 0o600))
	if ok, _ := e.run(c.host, fmt.Sprintf("ccs -f %s %s # a copy of version %d", c.file, edit.options, version)); !ok {
		e.t.Fatal("an edit of a copy is refused")
	}
	e.copies = append(e.copies, c)
	return editOutcome{}
}

// activateCopy takes the latest copy. Its owner raises the version far enough.
func (e *editors) activateCopy() editOutcome {
	if len(e.copies) == 0 {
		return e.makeCopy()
	}
	c := e.copies[len(e.copies)-1]
	e.copies = e.copies[:len(e.copies)-1]
	version, _ := e.active()
	command := pick(e.rng, []string{"ccs -f $f -h localhost --sync --activate", "ccs_tool update $f"})
	ok, output := e.run(c.host, fmt.Sprintf("f=%s; ccs -f $f --setversion %d; %s", c.file, version+1, command))
	if !ok && c.base == version && c.host != e.stopped {
		e.t.Fatal("a current copy is refused")
	}
	if !ok {
		return editOutcome{output: output}
	}
	receiver := c.host
	if receiver == e.stopped {
		receiver = e.members()[0]
	}
	return editOutcome{output: output, activated: c.edits, unbased: true, missedBase: !e.had[receiver][c.base]}
}

func (e *editors) stopOrStart() editOutcome {
	if e.stopped != nil {
		e.t.Log("cmand starts on", e.stopped.Name)
		e.stopped = nil
	} else {
		e.stopped = pick(e.rng, e.Hosts)
		e.t.Log("cmand stops on", e.stopped.Name)
		e.stop(e.t, e.stopped)
		e.counts["stops"]++
	}
	e.join(e.t, e.members()...)
	_, active := e.active()
	for subject := range active {
		if strings.HasPrefix(subject, "service:run") {
			awaitStarted(e.t, e.members()[0], subject)
		}
	}
	return editOutcome{}
}

// browse gets a page of host1's luci, or posts fields of the form NAME=VALUE.
func (e *editors) browse(path string, fields ...string) string {
	argv := []string{"curl", "-sSkL", "--noproxy", "*", "-b", "/root/cookies", "-c", "/root/cookies", "https://localhost:8084" + path}
	for _, field := range fields {
		argv = append(argv, "--data-urlencode", field)
	}
	return run(e.t, e.host1, argv...)
}

// form returns the hidden fields of the form that posts to a path, and the text of its editor.
func (e *editors) form(page, path string) (fields []string, text string) {
	form := regexp.MustCompile(`(?s)method="post" action="` + path + `">(.*?)</form>`).FindString(page)
	for _, m := range regexp.MustCompile(`type="hidden" name="([^"]*)" value="([^"]*)"`).FindAllStringSubmatch(form, -1) {
		fields = append(fields, m[1]+"="+html.UnescapeString(m[2]))
	}
	if fields == nil {
		e.t.Fatalf("luci has no form for %s in\n%s", path, page)
	}
	if m := regexp.MustCompile(`(?s)<textarea[^>]*>\n(.*)</textarea>`).FindStringSubmatch(form); m != nil {
		text = html.UnescapeString(m[1])
	}
	return fields, text
}

func (e *editors) editDraft() editOutcome {
	if e.stopped == e.host1 {
		return editOutcome{}
	}
	const editor = "/configuration/text"
	edit := e.newEdit()
	fields, text := e.form(e.browse(editor), editor)
	e.browse(editor, append(fields, "text="+edit.apply(text))...)
	e.t.Log("luci's draft:", edit.options)
	e.draft[edit.subject] = edit.value
	return editOutcome{}
}

func (e *editors) pushDraft() editOutcome {
	if e.stopped == e.host1 || len(e.draft) == 0 {
		return editOutcome{}
	}
	const push = "/configuration/push"
	before, _ := e.active()
	fields, _ := e.form(e.browse("/configuration/review"), push)
	e.browse(push, fields...)
	var tasks string
	eventually(e.t, vmDeadline, "luci's push ends", func() string {
		tasks = e.browse("/tasks")
		return regexp.MustCompile("in progress").FindString(tasks)
	})
	e.t.Log("luci pushes", e.draft)
	if !strings.Contains(tasks, fmt.Sprintf("roll back to version %d ", before)) {
		e.t.Fatalf("luci's draft is refused:\n%s", tasks)
	}
	activated := e.draft
	e.draft = facts{}
	e.counts["pushed by luci"]++
	return editOutcome{activated: activated}
}
