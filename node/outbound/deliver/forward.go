package deliver

import (
	"net/netip"
	"slices"
)

// longestForwardedName keeps the value within the 255 octets that scanners take, even if xtext triples each character.
const longestForwardedName = 85

// appendForward tells a content scanner which client has brought the message. By that address, amavis
// tells your own mail from a stranger's. No other host learns of the client in this way.
func (s *session) appendForward(b []byte, f *flight) []byte {
	p := s.peer
	e := f.d.t.Envelope
	client, err := netip.ParseAddr(e.Source().Client)
	if err != nil || !p.isScanner() || !p.ext.pipelining || !slices.Contains(p.ext.forward, "ADDR") {
		return b
	}
	// Amavis trusts all private addresses by default, and a stranger's mail has one if a gateway or another scanner has brought it.
	if client = client.Unmap().WithZone(""); !e.Ours() && (client.IsPrivate() || !client.IsGlobalUnicast()) {
		return b
	}
	b = append(b, "XFORWARD ADDR="...)
	if client.Is6() {
		b = append(b, "IPV6:"...)
	}
	b = client.AppendTo(b)
	if name := e.ClientName; e.FromNode.IsZero() && name != "" && len(name) <= longestForwardedName && slices.Contains(p.ext.forward, "HELO") {
		b = appendXtext(append(b, " HELO="...), name)
	}
	b = append(b, "\r\n"...)
	s.step(f, stepForward, 0, int64(len(b)))
	return b
}
