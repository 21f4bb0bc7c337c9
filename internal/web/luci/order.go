package luci

import (
	"cmp"
	"slices"
	"strings"
)

// The directions of a sorted column, as aria-sort names them.
const ascending, descending = "ascending", "descending"

// guestColumn is a column of the VMs page.
type guestColumn struct {
	key, title string
	first      string // the direction after the first click
	compare    func(a, b guestLine) int
}

// guestColumns begins with the column of the default order.
var guestColumns = []guestColumn{
	{"name", "Name", ascending, func(a, b guestLine) int { return compareNatural(a.Name, b.Name) }},
	{"state", "State", ascending, func(a, b guestLine) int { return cmp.Compare(a.State, b.State) }},
	{"node", "Node", ascending, func(a, b guestLine) int { return compareNatural(a.Node, b.Node) }},
	{"cpu", "CPU", descending, func(a, b guestLine) int {
		return cmp.Or(cmp.Compare(a.Use.percent, b.Use.percent), cmp.Compare(a.Use.size.CPUs, b.Use.size.CPUs))
	}},
	{"memory", "Memory", descending, func(a, b guestLine) int {
		return cmp.Or(cmp.Compare(a.Use.used, b.Use.used), cmp.Compare(a.Use.size.Memory, b.Use.size.Memory))
	}},
}

// guestOrder is the order of the VMs page. It is part of the URL, so a live update keeps it.
type guestOrder struct {
	Column, Direction string // both are empty unless the user has chosen an order
	by                guestColumn
}

// orderOf returns the default order for an unknown column.
func orderOf(column, direction string) guestOrder {
	i := slices.IndexFunc(guestColumns, func(c guestColumn) bool { return c.key == column })
	if i < 0 {
		return guestOrder{by: guestColumns[0]}
	}
	if direction != ascending && direction != descending {
		direction = guestColumns[i].first
	}
	return guestOrder{column, direction, guestColumns[i]}
}

// sort keeps the order of rows that are equal in the column.
func (o guestOrder) sort(lines []guestLine) {
	slices.SortStableFunc(lines, func(a, b guestLine) int {
		if o.Direction == descending {
			a, b = b, a
		}
		return o.by.compare(a, b)
	})
}

// Link returns the URL of the VMs page in this order.
func (o guestOrder) Link(filter, selection string) string {
	return link("/vms", "sort", o.Column, "order", o.Direction, "filter", filter, "select", selection)
}

// head is the head of a column, which links to the next order.
type head struct {
	Title, Link string
	Sorted      string // the direction, if the list is sorted by this column
	Chosen      bool   // the user has chosen this column, so it keeps the keyboard focus
}

// Heads returns the heads of all columns.
func (o guestOrder) Heads(filter string) (all []head) {
	for _, c := range guestColumns {
		h, next := head{Title: c.title, Chosen: c.key == o.Column}, c.first
		if c.key == o.by.key {
			h.Sorted, next = cmp.Or(o.Direction, c.first), ascending
			if h.Sorted == ascending {
				next = descending
			}
		}
		h.Link = orderOf(c.key, next).Link(filter, "")
		all = append(all, h)
	}
	return all
}

// compareNatural orders names without regard to case, and their numbers by value: db2 comes before db19.
func compareNatural(a, b string) int {
	x, y := strings.ToLower(a), strings.ToLower(b)
	for x != "" && y != "" {
		m, restX := cutNumber(x)
		n, restY := cutNumber(y)
		if restX == x || restY == y { // one of them continues without a number
			m, restX, n, restY = x[:1], x[1:], y[:1], y[1:]
		}
		if c := cmp.Or(cmp.Compare(len(m), len(n)), cmp.Compare(m, n)); c != 0 {
			return c
		}
		x, y = restX, restY
	}
	return cmp.Or(cmp.Compare(x, y), cmp.Compare(a, b))
}

// cutNumber splits off the leading digits, and drops their leading zeros.
func cutNumber(s string) (digits, rest string) {
	rest = strings.TrimLeft(s, "0123456789")
	return strings.TrimLeft(s[:len(s)-len(rest)], "0"), rest
}
