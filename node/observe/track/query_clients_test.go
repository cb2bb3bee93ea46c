package track

import (
	"net/netip"
	"testing"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
)

func TestClientsAccountsAndAlternatives(t *testing.T) {
	lines := linesOf(
		mail.Event{At: noon, Kind: mail.EventReceive, Source: "a", Peer: "mfp [10.20.4.11]", Sender: "scan@mfp.test"},
		mail.Event{At: noon, Kind: mail.EventReceive, Source: "b", Peer: "[10.20.4.11] [192.0.2.7]", Account: "Shop"},
		mail.Event{At: noon, Kind: mail.EventSend, Source: "c", Peer: "next [10.20.4.11]", Recipients: []string{"ada@shop"}},
		mail.Event{At: noon, Kind: mail.EventRefuse, Source: "d", Peer: "[2001:db8::5]", Account: "shopper"},
		mail.Event{At: noon, Kind: mail.EventReceive, Source: "e", Peer: "paris-1"})
	in := func(network string) Query { return Query{Clients: []netip.Prefix{netip.MustParsePrefix(network)}} }
	for _, c := range []struct {
		q    Query
		want string
	}{
		{in("10.20.4.11/32"), "a"}, {in("10.20.4.0/24"), "a"}, {in("0.0.0.0/0"), "ab"}, {in("2001:db8::/32"), "d"}, {in("2001:db8::5/128"), "d"},
		{in("255.255.255.254/31"), ""}, {Query{Account: "shop"}, "b"},
		{Query{Kinds: []mail.EventKind{mail.EventSend}}, "c"}, {Query{Kinds: []mail.EventKind{mail.EventSend, mail.EventRefuse}}, "cd"},
		{Query{AnyOf: []Query{{Recipient: "@shop"}, {Account: "shop"}}}, "bc"},
		{Query{AnyOf: []Query{{Sender: "@mfp.test"}, in("192.0.2.7/32")}}, "ab"},
		{Query{AnyOf: []Query{{Sender: "@mfp.test"}, {Account: "shop"}}, Host: "mfp"}, "a"},
		{Query{AnyOf: []Query{{Account: "SHOPPER"}}}, "d"},
		{Query{AnyOf: []Query{{Message: "<>"}}}, ""},
	} {
		for form, file := range map[string][]byte{"open": lines, "closed": packed(t, lines)} {
			got := ""
			for _, e := range foundIn(t, c.q, zap.NewNop(), file).Events {
				got += e.Source
			}
			if got != c.want {
				t.Errorf("%+v in the %s file: found %q, want %q", c.q, form, got, c.want)
			}
		}
	}
}
