package domxml

import (
	"cmp"
	"slices"
)

// Card is the address of a network interface, and the network, bridge or device that it is connected to.
type Card struct{ MAC, Source string }

// Cards returns the network interfaces in their order.
func (d *Domain) Cards() (cards []Card) {
	for _, n := range d.Interfaces {
		cards = append(cards, Card{n.MAC.Address, cmp.Or(n.Source.Network, n.Source.Bridge, n.Source.Dev)})
	}
	return cards
}

// KeepMACs gives each interface without an address one of an earlier run, preferably from the same source.
func (d *Document) KeepMACs(earlier []Card) {
	elements := d.root.FindElements("devices/interface")
	for _, anySource := range []bool{false, true} {
		for i, card := range d.Cards() {
			free := func(c Card) bool { return (anySource || c.Source == card.Source) && !slices.Contains(d.MACs(), c.MAC) }
			if at := slices.IndexFunc(earlier, free); card.MAC == "" && at >= 0 {
				child(elements[i], "mac").CreateAttr("address", earlier[at].MAC)
				d.reparse()
			}
		}
	}
}
