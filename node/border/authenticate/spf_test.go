package authenticate

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func spfZone(terms string) *zone {
	return zoneOf("a.test TXT v=spf1 "+terms, "a.test TXT something else", "a.test A 192.0.2.3", "a.test MX a.test",
		"other.test A 192.0.2.200", "3.2.0.192.in-addr.arpa PTR a.test", "down.test FAILS", "null.test MX ",
		"five.test TXT v=spf1"+strings.Repeat(" a:other.test", 4), "good.test TXT V=SPF1 +ALL", "bad.test TXT v=spf1 +all moo",
		"two.test TXT v=spf1 +all", "two.test TXT v=spf1 +all",
		strings.Repeat("ten.test MX other.test\n", 10), strings.Repeat("eleven.test MX other.test\n", 11))
}

// Bound on SPF: 10 lookups, terms of 512 bytes, and names of 253 bytes after their macros. Beyond the bound, the result is
// permerror.
func TestSPF(t *testing.T) {
	for want, records := range map[Result][]string{
		Pass: {
			"ip4:192.0.2.0/24 -all", "  IP4:192.0.2.3   -ALL ", "a -all", "mx -all", "ptr -all", "a:other.test/24//64 -all", "a:a.test. -all",
			"redirect=good.test", "include:good.test -all", "moo=%{d} exp=why.test all", "mx:null.test all",
			"include:five.test include:five.test all", "a:no1.test a:no2.test all", "mx:ten.test mx:ten.test all",
		},
		Fail:       {"-all", "ip6:2001:db8::/32 -all", "redirect=good.test -all"},
		"softfail": {"~all"},
		"neutral":  {"", "?all"},
		TempError:  {"include:down.test all", "a:down.test all", "mx:down.test all", "exists:down.test all"},
		PermError: {
			// Section 4.6.4.
			"include:five.test include:five.test a", "a:no1.test a:no2.test a:no3.test all", "mx:eleven.test all", "include:a.test",
			"include:two.test", "include:nothing.test", "redirect=nothing.test",
			// Section 4.6: behind a match too.
			"all moo", "include:bad.test", "all ip4:192.0.2", "all ip4:::1", "all ip4:192.0.2.0/33", "all a/33", "all include: a.test",
			"all a:192.0.2.1", "all exists:%{x}.test", "all exp=a.test exp=a.test", "all -", "a\t-all", "all –all", "a:\u212a.test", "ip6:fe80::1%eth0",
			"all exists:" + strings.Repeat("%{s}", 200),
		},
	} {
		for _, terms := range records {
			if got := checked(t, spfZone(terms), clientOf("a.test"), "").SPF; got.Result != want {
				t.Errorf("%q: %+v, want %s", terms, got, want)
			}
		}
	}
}

// RFC 7208 section 7.4.
func TestSPFMacros(t *testing.T) {
	for _, k := range [][3]string{
		{"192.0.2.3", "%{s}", `strong-bad\@email.example.test`},
		{"192.0.2.3", "%{d2r}", "example.email"},
		{"192.0.2.3", "%{h}", "mx.hello.test"},
		{"::ffff:192.0.2.3", "%{ir}.%{v}._spf.%{d2}", "3.2.0.192.in-addr._spf.example.test"},
		{"192.0.2.3", "%{lr-}.lp.%{l1r-}.%{o}", "bad.strong.lp.strong.email.example.test"},
		{"192.0.2.3", strings.Repeat("%{l}.", 30) + "test", strings.Repeat("strong-bad.", 22) + "test"},
		{"2001:db8::cb01", "%{ir}.%{v}.%{d2}", "1.0.b.c." + strings.Repeat("0.", 20) + "8.b.d.0.1.0.0.2.ip6.example.test"},
	} {
		c := clientOf("email.example.test")
		c.IP = netip.MustParseAddr(k[0])
		c.Sender.Local = "strong-bad"
		z := zoneOf("email.example.test TXT v=spf1 exists:"+k[1]+" -all", k[2]+" A 127.0.0.2")
		if got := checked(t, z, c, "").SPF; got.Result != Pass {
			t.Errorf("%s: %+v, asked %q", k[1], got, z.asked)
		}
	}
}

func TestSPFAsksForTheClientsFamily(t *testing.T) {
	const four, six = "192.0.2.3", "2001:db8::3"
	hosts := []string{
		"six.test A FAILS", "six.test AAAA " + six, "six.test MX six.test", "four.test AAAA FAILS", "four.test A " + four, "four.test MX four.test",
		"3." + strings.Repeat("0.", 23) + "8.b.d.0.1.0.0.2.ip6.arpa PTR six.test", "old.test A 192.0.2.9", "mapped.test AAAA ::ffff:" + four,
	}
	for _, k := range []struct {
		ip, terms string
		want      Result
	}{
		{six, "a:six.test", Pass}, {six, "mx:six.test", Pass}, {six, "ptr:six.test", Pass}, {six, "exists:four.test", Pass},
		{four, "a:four.test", Pass}, {four, "mx:four.test", Pass},
		{six, "a:four.test", TempError}, {four, "a:six.test", TempError},
		{six, "a:old.test a:old.test a:old.test a:six.test", Pass},
		{six, "a:no1.test a:no2.test a:no3.test a:six.test", PermError},
		{six, "a:old.test/0 ip4:0.0.0.0/0", Fail}, {four, "a:mapped.test ip6:::/0 ip6:::ffff:" + four, Fail},
		{"2001:db8::4", "a:six.test/0", Fail}, {"2001:db8::4", "a:six.test//64", Pass},
	} {
		c := clientOf("a.test")
		c.IP = netip.MustParseAddr(k.ip)
		if got := checked(t, zoneOf(append(hosts, "a.test TXT v=spf1 "+k.terms+" -all")...), c, "").SPF; got.Result != k.want {
			t.Errorf("%s, %q: %+v, want %s", k.ip, k.terms, got, k.want)
		}
	}
}

func TestSPFNames(t *testing.T) {
	for terms, lines := range map[string]string{
		"a:0/25.rev.test":       "0/25.rev.test A 192.0.2.3",
		"a:x:y/z.test/24":       "x:y/z.test A 192.0.2.77",
		"mx:0/25.rev.test":      "0/25.rev.test MX mx.test\nmx.test A 192.0.2.3",
		"exists:%{l/}.test":     "ada.x.test A 127.0.0.2",
		"exists:%{L}.test":      "ada%2Fx.test A 127.0.0.2",
		"exists:%{p}.list.test": "unknown.list.test A 127.0.0.2\n3.2.0.192.in-addr.arpa PTR liar.test",
		"exists:%{p}.ok.test": "mx.a.test.ok.test A 127.0.0.2\n3.2.0.192.in-addr.arpa PTR b.test\n3.2.0.192.in-addr.arpa PTR mx.a.test\n" +
			"b.test A 192.0.2.3\nmx.a.test A 192.0.2.3",
		"v=1 redirect=%{d}.b.test.": "a.test.b.test TXT v=spf1 a:%{d1}.%{d}\ntest.a.test.b.test A 192.0.2.3",
	} {
		c := clientOf("a.test")
		c.Sender.Local = "ada/x"
		z := zoneOf("a.test TXT v=spf1 "+terms, lines)
		if got := checked(t, z, c, "").SPF; got.Result != Pass {
			t.Errorf("%q: %+v, asked %q", terms, got, z.asked)
		}
	}
}

func TestSPFIdentity(t *testing.T) {
	z := zoneOf("mx.test TXT v=spf1 exists:%{l}.test -all", "postmaster.test A 127.0.0.2", "pc FAILS",
		"xn--bcher-kva.test TXT v=spf1 a -all", "xn--bcher-kva.test AAAA 2001:db8::1")
	for _, k := range [][4]string{
		{"MX.test.", "", "", "spf=pass smtp.helo=mx.test;"},
		{"[192.0.2.3]", "", "", `spf=none smtp.helo="[192.0.2.3]";`},
		{"pc", "", "", "spf=none smtp.helo=pc;"},
		{"pc", "ada", "Bücher.test", "spf=pass smtp.mailfrom=xn--bcher-kva.test;"},
		{"pc", "postmaster@b", "mx.test", "spf=fail smtp.mailfrom=mx.test;"},
		{"pc", "jörg", "mx.test", "spf=fail smtp.mailfrom=mx.test;"},
	} {
		c := Client{netip.MustParseAddr("2001:db8::1"), k[0], mail.Address{Local: k[1], Domain: k[2]}}
		if got := checked(t, z, c, "").Field("id"); !strings.Contains(string(got), k[3]) {
			t.Errorf("%q: %s", k, got)
		}
	}
}

func FuzzSPF(f *testing.F) {
	f.Add("mx:ten.test a/24 ptr exists:%{l1r-}.%{i}.test ip6:::1/64 include:five.test redirect=a.test", "ada")
	f.Fuzz(func(t *testing.T, terms, local string) {
		z := spfZone(strings.ReplaceAll(terms, "\n", ""))
		c := clientOf("a.test")
		c.Sender.Local = local
		wellFormed(t, checked(t, z, c, ""))
		if len(z.asked) > 1+11*11 { // ten terms and %{p}
			t.Errorf("%d lookups", len(z.asked))
		}
	})
}
