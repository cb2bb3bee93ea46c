package deliver

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/mail/provider"
)

// A connector of Microsoft 365 that recognises us by address knows only IPv4 addresses, although
// its host has IPv6 addresses too.

// usableFamilies applies that to the endpoints of a hop. Without the preset, the host may be one
// that only receives our mail, so its IPv6 addresses stay as the last choice.
func usableFamilies(hop mail.Hop, list []endpoint) ([]endpoint, error) {
	if hop.Options.IPv4Only {
		if list = slices.DeleteFunc(list, endpoint.isIPv6); len(list) == 0 {
			return nil, refuse(mail.Defer(mail.StatusNoAnswer,
				"the smart host has no IPv4 address, and Microsoft 365 does not recognise a server by its IPv6 address")).
				withCure("correct the smart host, or give the connector a clientCertificate")
		}
	} else if hop.Kind == mail.HopSmartHost && hop.Options.Certificate == nil {
		rank := func(e endpoint) int {
			if e.isIPv6() && provider.OfHost(e.host).NeedsIPv4() {
				return 1
			}
			return 0
		}
		slices.SortStableFunc(list, func(a, b endpoint) int { return cmp.Compare(rank(a), rank(b)) })
	}
	return list, nil
}

func (e endpoint) isIPv6() bool {
	at, err := netip.ParseAddrPort(e.address)
	return err == nil && !at.Addr().Unmap().Is4()
}

// withoutRepeats keeps only the first of each field that Amazon SES refuses to see twice and that
// changes nothing for the reader. A message with two authors or two subjects is still refused.
func withoutRepeats(content mail.Content) (mail.Content, error) {
	fields, err := header.Of(content)
	if err != nil {
		return content, err
	}
	once := [...]string{"DKIM-Signature", "DomainKey-Signature", "Delivered-To", "Return-Path", "MIME-Version", "Message-ID", "Date"}
	var seen [len(once)]bool
	kept := slices.DeleteFunc(fields, func(f header.RawField) (repeated bool) {
		if i := slices.IndexFunc(once[:], f.Is); i >= 0 {
			repeated = seen[i]
			seen[i] = true
		}
		return repeated
	})
	if len(kept) == len(fields) {
		return content, nil
	}
	return header.Replace(content, kept)
}
