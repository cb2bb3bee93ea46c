package draw

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

// readSpace decides how people read an address space: "SMTP:*;1" is the pattern "*" with the cost 1. Other types than SMTP are named.
func readSpace(written string) (pattern string, cost int) {
	space, err := directory.ParseAddressSpace(written)
	if err != nil {
		return written, directory.Cost(0)
	}
	if space.GetType() == "" || space.GetType() == directory.TypeSMTP {
		return space.GetPattern(), directory.Cost(space.GetCost())
	}
	return space.GetType() + ":" + space.GetPattern(), directory.Cost(space.GetCost())
}

// Pattern returns an address space without its cost.
func Pattern(written string) string {
	pattern, _ := readSpace(written)
	return pattern
}

// Spaces returns the patterns of a connector's address spaces, and their cost. If the costs differ, each
// pattern has its own, and cost is their range.
func Spaces(k *topologyv1.Connector) (patterns []string, cost string) {
	var costs []int
	for _, written := range k.GetAddressSpaces() {
		pattern, cost := readSpace(written)
		patterns, costs = append(patterns, plain(pattern)), append(costs, cost)
	}
	if len(costs) == 0 {
		return nil, ""
	}
	lowest, highest := slices.Min(costs), slices.Max(costs)
	if lowest == highest {
		return patterns, strconv.Itoa(lowest)
	}
	for i := range patterns {
		patterns[i] += fmt.Sprintf(" (cost %d)", costs[i])
	}
	return patterns, fmt.Sprintf("%d–%d", lowest, highest)
}

// Cost returns the cost of the step to a routing group, or without one the cost of the address spaces.
func Cost(k *topologyv1.Connector, toGroup string) string {
	if toGroup != "" {
		return strconv.Itoa(int(k.GetCost()))
	}
	_, cost := Spaces(k)
	return cost
}

// Hosts lists the places outside to which a connector sends its mail.
func Hosts(k *topologyv1.Connector) (hosts []string) {
	for _, host := range slices.Concat(k.GetSmartHosts(), k.GetNextHops()) {
		hosts = append(hosts, plain(host))
	}
	switch {
	case len(hosts) > 0:
		return hosts
	case k.GetKind() == directory.KindForeignConnector:
		return []string{"gateway"}
	}
	return []string{"MX hosts"}
}

// exitName names the place outside to which a connector leads. Address spaces cannot name it, because many connectors serve "*".
func exitName(k *topologyv1.Connector) (connector, host string) {
	return plain(k.GetName()), firstOf(Hosts(k))
}

// detailLength is the room for a host or a pattern in a box.
const detailLength = 40

// firstOf names the first of a list, and counts the others.
func firstOf(list []string) string {
	switch len(list) {
	case 0:
		return ""
	case 1:
		return shorten(list[0], detailLength)
	}
	return fmt.Sprintf("%s +%d", shorten(list[0], detailLength), len(list)-1)
}

// Shorten cuts a name to the length for which a box has room.
func Shorten(name string) string { return shorten(name, nameLength) }

// shorten cuts out the middle, because names often differ only in a last number, and hosts in their domain or port.
func shorten(name string, length int) string {
	letters := []rune(name)
	if len(letters) <= length {
		return name
	}
	return string(letters[:length/2]) + "…" + string(letters[len(letters)-(length-1)/2:])
}

// plain keeps a text from beginning a new line or cell of a drawing, and from turning the text around it.
func plain(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return unicode.ReplacementChar
		}
		return r
	}, text)
}
