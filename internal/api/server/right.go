package server

import (
	"net/http"
	"os/user"
	"slices"
	"strconv"

	"fangnetz/internal/api/wire"
)

// operators is the group whose members may operate services.
const operators = "cluster"

// RightOf is what a user may do whose process has these groups. admins is
// <cman admin_group>, the group that may configure beside root; empty: none.
// The group file is read each time; a group that does not exist has no members.
func RightOf(uid uint32, groups []uint32, admins string) wire.Right {
	return rightOf(uid, func(group string) bool {
		g, err := user.LookupGroup(group)
		return err == nil && slices.ContainsFunc(groups, func(gid uint32) bool { return strconv.FormatUint(uint64(gid), 10) == g.Gid })
	}, admins)
}

// rightOf goes by what a user is in.
func rightOf(uid uint32, in func(group string) bool, admins string) wire.Right {
	switch {
	case uid == 0, admins != "" && in(admins):
		return wire.Configure
	case in(operators):
		return wire.Operate
	}
	return wire.Look
}

type rightKey struct{}

// serveRight tells a caller what it may do, so that it offers nothing else.
//
//	> GET /v1/right
//	< 200 {"right":"operate"}
func serveRight(_ wire.Backend, r *http.Request) (any, error) {
	right, _ := r.Context().Value(rightKey{}).(wire.Right)
	return wire.RightAnswer{Right: right.String()}, nil
}
