package operator

import (
	"net/netip"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/observe/track"
	"github.com/postroad/postroad/store/directory"
)

// meanings returns a query for each thing that a text may name.
func meanings(conf *directory.Configuration, text string) (all []track.Query) {
	text = syntax.WithoutDisplayName(text)
	if _, err := mail.ParseID(text); err == nil {
		return []track.Query{{Message: text}}
	}
	if ip, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil {
		return []track.Query{{Host: ip.WithZone("").String()}}
	}
	networks, _ := conf.ClientNetworks(text)
	bare := syntax.BareAddress(text)
	_, isPattern := syntax.Domain(bare)
	asAddress := []track.Query{{Sender: syntax.AddressPattern(text)}, {Recipient: syntax.AddressPattern(text)}}
	switch {
	case text == "<>":
		return []track.Query{{Sender: text}}
	case isPattern:
		return asAddress
	case strings.Contains(bare, "@"):
		all = asAddress
	case networks != nil:
		all = []track.Query{{Clients: networks}}
	default:
		all = asAddress
		if !strings.ContainsAny(bare, "*/:[] \t,") && !strings.HasSuffix(bare, ".") {
			all = append(all, track.Query{Host: bare})
		}
	}
	if id := strings.Trim(bare, "<> \t"); networks == nil && id != "" {
		all = append(all, track.Query{Message: id})
	}
	return append(all, track.Query{Account: bare})
}
