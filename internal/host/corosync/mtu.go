package corosync

import (
	"fmt"
	"net"
)

// linkMTU returns netmtu, lowered to the smallest MTU of the interfaces that have this
// node's cluster addresses, and a description of the conflict if it was lowered. With a
// larger value the small token still circulates while large messages are lost, so the
// cluster stalls without a membership change.
func (s RingConfig) linkMTU(at Addresses) (mtu int, conflict string) {
	if mtu = s.MTU; mtu == 0 {
		return 0, ""
	}
	interfaces, _ := net.Interfaces() // on error, the MTU is left unchanged
	for _, link := range interfaces {
		addresses, _ := link.Addrs()
		for _, a := range addresses {
			subnet, ok := a.(*net.IPNet)
			for _, name := range s.local().Addresses {
				if ok && link.MTU < mtu && subnet.IP.Equal(at[name].AsSlice()) {
					mtu = link.MTU
					conflict = fmt.Sprintf("<totem netmtu> is %d, but interface %s has MTU %d; lower netmtu or raise the MTU of the cluster network", s.MTU, link.Name, mtu)
				}
			}
		}
	}
	return mtu, conflict
}
