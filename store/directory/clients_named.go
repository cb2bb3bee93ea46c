package directory

import (
	"fmt"
	"net/netip"
	"strings"
)

// ClientNetworks reads a client as commands take it: an IP address, a network, a range or the name of a device.
func (c *Configuration) ClientNetworks(text string) (networks []netip.Prefix, err error) {
	if r, err := ReadClient(strings.Trim(text, "[]")); err == nil {
		return r.Networks(), nil
	}
	device, _ := c.Device(text)
	for _, r := range DeviceRanges(device.Spec) {
		networks = append(networks, r.Networks()...)
	}
	if networks == nil {
		return nil, fmt.Errorf("client %q: must be an IP address, a network such as 10.20.4.0/24, or the name of a Device", text)
	}
	return networks, nil
}
