package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Public says whether an address can be one on the Internet. The ranges for documentation count as
// public, so that a laboratory behaves like the Internet.
func Public(ip netip.Addr) bool { return ip.IsGlobalUnicast() && !Private(ip) }

// Private says whether an address belongs to an inside network, including carrier-grade NAT.
func Private(ip netip.Addr) bool {
	return ip.IsPrivate() || netip.MustParsePrefix("100.64.0.0/10").Contains(ip)
}

// InternalName says whether a name cannot be in the Internet's DNS.
func InternalName(name string) bool {
	return !strings.Contains(name, ".") || under(name, "internal", "local", "localdomain", "localhost", "invalid",
		"lan", "home", "home.arpa", "corp", "intranet", "intra", "private")
}

// ExampleName says whether a name is reserved for tests and examples (RFC 2606).
func ExampleName(name string) bool {
	return under(name, "test", "example", "example.com", "example.net", "example.org")
}

// under says whether a name is one of the domains or lies below one.
func under(name string, domains ...string) bool {
	return slices.ContainsFunc(domains, func(d string) bool { return name == d || strings.HasSuffix(name, "."+d) })
}

func addressesWhere(list []netip.Addr, keep func(netip.Addr) bool) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(list), func(ip netip.Addr) bool { return !keep(ip) })
}

func addressList(list []netip.Addr) string {
	var texts []string
	for _, ip := range slices.SortedFunc(slices.Values(list), netip.Addr.Compare) {
		texts = append(texts, ip.String())
	}
	return firstFew(slices.Compact(texts))
}

// firstFew lists up to four items, and counts the others.
func firstFew(items []string) string {
	if len(items) > 4 {
		return fmt.Sprintf("%s and %d more", strings.Join(items[:3], ", "), len(items)-3)
	}
	return strings.Join(items, ", ")
}

func addressRecords(name string, list []netip.Addr) string {
	var lines []string
	for _, ip := range list {
		kind := "AAAA"
		if ip.Is4() {
			kind = "A"
		}
		lines = append(lines, fmt.Sprintf("%s. IN %s %s", name, kind, ip))
	}
	return strings.Join(lines, "\n")
}

// txtRecord splits a long value into several strings (RFC 1035 section 3.3).
func txtRecord(name, value string) string {
	line := name + ". IN TXT"
	for part := range slices.Chunk([]byte(value), 255) {
		line += fmt.Sprintf(" %q", part)
	}
	return line
}

// reverseName is the name of an address's PTR record.
func reverseName(ip netip.Addr) string {
	name := ""
	for _, b := range slices.Backward(ip.AsSlice()) {
		if ip.Is4() {
			name += fmt.Sprintf("%d.", b)
		} else {
			name += fmt.Sprintf("%x.%x.", b&15, b>>4)
		}
	}
	if ip.Is4() {
		return name + "in-addr.arpa"
	}
	return name + "ip6.arpa"
}

// mostOfOneCheck bounds the findings of one result that one node reports for one check.
const mostOfOneCheck = 20

// Shortened keeps the first findings of each check and result, and sums up the others in one.
func Shortened(found []Finding) (kept []Finding) {
	type kind struct {
		code   string
		result int32
	}
	count := map[kind]int{}
	summary := map[kind]int{}
	objects := map[kind][]string{}
	for _, f := range found {
		k := kind{f.Code, int32(f.Result)}
		if count[k]++; count[k] <= mostOfOneCheck {
			kept = append(kept, f)
			continue
		}
		if objects[k] = append(objects[k], f.Object); len(objects[k]) == 1 {
			summary[k] = len(kept)
			kept = append(kept, Finding{Code: f.Code, Result: f.Result, Object: "others", DependsOn: f.DependsOn,
				Undecided: f.Undecided || f.Result >= Warn})
		}
	}
	for k, i := range summary {
		kept[i].Text = fmt.Sprintf("The check has the same result for %s.", firstFew(objects[k]))
		if kept[i].Result >= Warn {
			kept[i].Cure = "Fix the other findings of this check, and run it again to see these."
		}
	}
	return kept
}
