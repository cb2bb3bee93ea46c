package convert

import (
	"cmp"
	"fmt"

	"go4.org/netipx"

	"github.com/postroad/postroad/store/directory"
)

// ParseRange reads an IP address, a network with or without host bits, a network with a subnet mask, or a range "first-last".
func ParseRange(text string) (netipx.IPRange, error) {
	r, err := directory.ReadClient(text)
	if err != nil {
		return netipx.IPRange{}, fmt.Errorf("%q %w", text, err)
	}
	return netipx.IPRangeFrom(r.First, r.Last), nil
}

// Networks writes a set as the fewest addresses and networks that make it up.
func Networks(set *netipx.IPSet) (list []string) {
	for _, p := range set.Prefixes() {
		list = append(list, FormatRange(netipx.RangeOfPrefix(p)))
	}
	return list
}

// FormatRange writes a range as an address or a network if it is one.
func FormatRange(r netipx.IPRange) string {
	if r.From() == r.To() {
		return r.From().String()
	}
	if p, ok := r.Prefix(); ok {
		return p.String()
	}
	return r.String()
}

// OpenRelayError refuses a source that relays for strangers.
type OpenRelayError struct {
	Setting string // of the source
	Reason  string // completes the sentence "SETTING …"
	Cure    string // a sentence without its full stop; the default is about lists of clients
}

func (e *OpenRelayError) Error() string {
	return fmt.Sprintf("the source is an open relay: %s %s. Spammers find such a server within hours, so nothing was converted. %s", e.Setting, e.Reason,
		cmp.Or(e.Cure,
			"Limit the setting to the networks of your own devices, and convert again. `postroadctl replay` lists the devices in the old server's log"))
}

// Relay gives relay.networks for the clients that a setting of the source lets relay. It returns an
// [*OpenRelayError] if they cover more of the Internet than any organisation has.
func Relay(setting string, clients *netipx.IPSet) ([]string, error) {
	if directory.MuchOfTheInternet(clients) {
		return nil, &OpenRelayError{Setting: setting, Reason: "lets clients all over the Internet send to any address"}
	}
	return Networks(clients), nil
}
