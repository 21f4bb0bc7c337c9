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

// PermissionOf returns the permission level of a user whose process has the given groups. `admins` is the value
// of <cman admin_group>: the group that may configure in addition to root, or "" for none. The group file
// is read on every call. A group that does not exist has no members.
func PermissionOf(uid uint32, groups []uint32, admins string) wire.Permission {
	return permissionOf(uid, func(group string) bool {
		g, err := user.LookupGroup(group)
		return err == nil && slices.ContainsFunc(groups, func(gid uint32) bool { return strconv.FormatUint(uint64(gid), 10) == g.Gid })
	}, admins)
}

// permissionOf is PermissionOf with a function that reports whether the user is in a group.
func permissionOf(uid uint32, in func(group string) bool, admins string) wire.Permission {
	switch {
	case uid == 0, admins != "" && in(admins):
		return wire.Configure
	case in(operators):
		return wire.Operate
	}
	return wire.Inspect
}

type permissionKey struct{}

// servePermission returns the caller's permission level, so that a client can offer only permitted actions.
//
//	> GET /v1/right
//	< 200 {"right":"operate"}
func servePermission(b wire.Backend, r *http.Request) (any, error) {
	permission, _ := r.Context().Value(permissionKey{}).(wire.Permission)
	answer := wire.PermissionAnswer{Permission: permission.String(), Console: permission == wire.Configure}
	if consoles, ok := b.(wire.ConsoleBackend); ok && permission == wire.Operate {
		answer.Console = consoles.ConsolePermission(r.Context()) == wire.Operate
	}
	return answer, nil
}
