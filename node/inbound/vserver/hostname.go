package vserver

import (
	"net/netip"
	"strings"
)

// This file tests the syntax of host names as Postfix does, for the checks of HELO names, domains and DNS lists.

// isHostName reports whether a name has the syntax of a host name. A name of only digits and dots does not.
func isHostName(name string) bool {
	if len(name) > 253 || strings.Trim(name, "0123456789.") == "" {
		return false
	}
	for _, label := range strings.Split(name, ".") {
		if !isHostLabel(label) {
			return false
		}
	}
	return true
}

// isHostLabel reports whether a label may stand in a host name. It allows underscores as Postfix does, because many
// Windows hosts have them.
func isHostLabel(label string) bool {
	if label == "" || len(label) > 63 {
		return false
	}
	if label[0] == '-' || label[len(label)-1] == '-' {
		return false
	}
	return strings.Trim(strings.ToLower(label), "abcdefghijklmnopqrstuvwxyz0123456789-_") == ""
}

// isQualified reports whether a name is a host name with more than one label.
func isQualified(name string) bool { return isHostName(name) && strings.Contains(name, ".") }

// isAddressLiteral reports whether a name that begins with "[" is an address literal, such as [192.0.2.1] or
// [IPv6:2001:db8::1] (RFC 5321 section 4.1.3).
func isAddressLiteral(name string) bool {
	text, closed := strings.CutSuffix(strings.ToLower(name[1:]), "]")
	text, six := strings.CutPrefix(text, "ipv6:")
	ip, err := netip.ParseAddr(text)
	return closed && err == nil && ip.Is6() == six
}
