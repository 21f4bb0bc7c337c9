package main

import (
	"context"

	"github.com/beevik/etree"
)

// replaces returns the handler for an action such as --setrm.
func replaces(name string) func(c *command, ctx context.Context, arg string) error {
	keys := func(root *etree.Element) (list []string) {
		if e := child(root, name); e != nil {
			for _, a := range e.Attr {
				list = append(list, a.Key)
			}
		}
		return list
	}
	return func(c *command, ctx context.Context, arg string) error {
		var before, after []string
		err := c.change(ctx, func(q request, root *etree.Element, arg string) (string, error) {
			before = keys(root)
			defer func() { after = keys(root) }()
			return replace(name)(q, root, arg)
		}, arg)
		if err == nil {
			c.noteDropped(name, before, after)
		}
		return err
	}
}

// replace returns an edit that replaces all attributes of the named child of <cluster> with the operands. The
// element keeps its children (docs/dev/rhcs/ccs.md, "Quorum, misc").
func replace(name string) edit {
	return func(q request, root *etree.Element, _ string) (string, error) {
		if len(children(root, name)) > 1 {
			return "", refuse("Error: Too many %s elements in cluster.conf", name)
		}
		given, err := pairs(q.operands)
		if err != nil {
			return "", err
		}
		e := made(root, name)
		e.Attr = nil
		for _, p := range given {
			set(e, p.key, p.value)
		}
		return "", nil
	}
}

// replaceAddress returns an edit that replaces one of the multicast addresses in <cman>. Without
// operands, the edit removes the address.
func replaceAddress(name string) edit {
	return func(q request, root *etree.Element, _ string) (string, error) {
		if len(children(root, "cman")) > 1 {
			return "", refuse("Error: more than one cman section is present.")
		}
		cman := made(root, "cman")
		removeAll(cman, name)
		if len(q.operands) == 0 {
			return "", nil
		}
		return "", addCalled(cman, name, "addr", q.operands)
	}
}

func addHeuristic(q request, root *etree.Element, _ string) (string, error) {
	if len(q.operands) == 0 {
		return "", refuse("You must specify at least one option when adding a heuristic.")
	}
	return "", add(made(root, "quorumd"), "heuristic", q.operands)
}

func removeHeuristic(q request, root *etree.Element, _ string) (string, error) {
	quorumd := child(root, "quorumd")
	if quorumd == nil {
		return "", refuse("Error: no quorumd section in cluster.conf")
	}
	return "", removeFirst(quorumd, "heuristic", q.operands, false, "Unable to find matching heuristic: ")
}

func addLogging(q request, root *etree.Element, _ string) (string, error) {
	return "", add(made(root, "logging"), "logging_daemon", q.operands)
}

func removeLogging(q request, root *etree.Element, _ string) (string, error) {
	logging := child(root, "logging")
	if logging == nil {
		return "", refuse("Error: logging section not present or improperly formatted")
	}
	return "", removeFirst(logging, "logging_daemon", q.operands, true, "Unable to find matching logger: ")
}

// user returns the uid and gid in the operands. option is the name of the command-line option, for the error
// message.
func user(q request, option string) (uid, gid string, err error) {
	given, err := pairs(q.operands)
	for _, p := range given {
		switch p.key {
		case "uid":
			uid = p.value
		case "gid":
			gid = p.value
		default:
			err = refuse("")
		}
	}
	if err != nil {
		err = refuse("Error: --%s options must be of the form uid=<uid> gid=<gid>", option)
	}
	return uid, gid, err
}

// sameUser returns the <uidgid> with the given uid and gid, or nil if there is none.
func sameUser(root *etree.Element, uid, gid string) *etree.Element {
	for _, e := range children(root, "uidgid") {
		if get(e, "uid") == uid && get(e, "gid") == gid {
			return e
		}
	}
	return nil
}

func addUser(q request, root *etree.Element, _ string) (string, error) {
	uid, gid, err := user(q, "setuidgid")
	switch {
	case err != nil:
		return "", err
	case uid == "" && gid == "":
		return "", refuse("Error: you must set either gid or uid")
	case sameUser(root, uid, gid) != nil:
		return "", refuse("Error: uidgid entry already exists with uid=%s, gid=%s", uid, gid)
	}
	return "", add(root, "uidgid", q.operands)
}

func removeUser(q request, root *etree.Element, _ string) (string, error) {
	if child(root, "uidgid") == nil {
		return "", refuse("Error: can't remove uidgid, no uidgid section exists in cluster.conf")
	}
	uid, gid, err := user(q, "rmuidgid")
	if err != nil {
		return "", err
	}
	e := sameUser(root, uid, gid)
	if e == nil {
		return "", refuse("Error: unable to find uidgid with uid=%s, gid=%s", uid, gid)
	}
	root.RemoveChild(e)
	return "Removing uid=" + uid + ", gid=" + gid, nil
}
