package authenticate

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/emersion/go-msgauth/dkim"
	"pgregory.net/rapid"
)

func dmarc(domain, tags string) string { return "_dmarc." + domain + " TXT v=DMARC1; " + tags + "\n" }

func TestDMARCRecords(t *testing.T) {
	for want, records := range map[string][]string{
		"fail reject": {
			"v=DMARC1;p=reject", " V = DMARC1 ;\tP = Reject ; ", "v=DMARC1;; rua=x; moo; p=reject; pct=100; ri=0; adkim=x", "v=DMARC1; p=reject; sp=none; t=n",
			"v=DMARC1; p=reject; pct=10", "v=DMARC1; p=reject; pct=", "v=DMARC1; p=reject; pct=none",
		},
		"fail quarantine": {"v=DMARC1; p=QUARANTINE", "v=DMARC1; p=reject; t=Y", "v=DMARC1; p=reject; pct=0", "v=DMARC1; p=reject; PCT = 00; t=y"},
		"fail none": {
			"v=DMARC1; p=none; t=y", "v=DMARC1; p=quarantine; t=y", "v=DMARC1; p=quarantine; pct=0",
			"v=DMARC1; rua=x, mailto:r@a.test", "v=DMARC1; p=reject; sp=moo; rua=mailto:r@a.test",
		},
		"permerror none": {"v=DMARC1", "v=DMARC1; p=block; rua=r@a.test", "v=DMARC1; p=reject; np=moo"},
		"none none":      {"", "v=dmarc1; p=reject", "p=reject; v=DMARC1", "v=DMARC10; p=reject", "v=DMARC1 p=reject"},
	} {
		for _, text := range records {
			z := zoneOf("_dmarc.a.test TXT "+text, "_dmarc.a.test TXT v=spf1 -all")
			if got := outcome(checked(t, z, clientOf("b.test"), letter("ada@a.test"))); got != want {
				t.Errorf("%q: %s, want %s", text, got, want)
			}
		}
	}
}

// SPF passes for the sender, and a signature for the signer.
func TestDMARC(t *testing.T) {
	reject := dmarc("a.test", "p=reject")
	// Without a list, the signer would take a stray line for the name of a field, and break its own signature field.
	namedFields := func(o *dkim.SignOptions) { o.HeaderKeys = []string{"From", "From", "Subject"} }
	three := dmarc("a.test", "p=none; sp=quarantine; np=reject")
	for name, k := range map[string]struct{ from, sender, signer, zone, want string }{
		"by SPF":                 {"a@A.test", "a.test", "b.test", reject, "pass none"},
		"by DKIM":                {"a@a.test", "b.test", "a.test", reject, "pass none"},
		"siblings":               {"a@x.a.test", "y.a.test", "b.test", reject, "pass none"},
		"same ending":            {"a@a.test", "ba.test", "test", reject, "fail reject"},
		"strict SPF":             {"a@a.test", "x.a.test", "b.test", dmarc("a.test", "p=reject; aspf=s"), "fail reject"},
		"strict DKIM":            {"a@a.test", "b.test", "x.a.test", dmarc("a.test", "p=reject; adkim=s"), "fail reject"},
		"sp":                     {"a@x.a.test", "b.test", "b.test", three + "x.a.test MX a.test", "fail quarantine"},
		"np":                     {"a@x.a.test", "b.test", "b.test", three, "fail reject"},
		"np is sp":               {"a@x.a.test", "b.test", "b.test", dmarc("a.test", "p=reject; sp=none"), "fail none"},
		"two records":            {"a@a.test", "b.test", "b.test", reject + reject, "none none"},
		"public suffix":          {"a@a.test", "b.test", "b.test", dmarc("test", "p=reject; psd=y"), "fail reject"},
		"organisation below":     {"a@a.test", "x.a.test", "b.test", reject + dmarc("x.a.test", "p=none; psd=n"), "fail reject"},
		"IDN":                    {"a@Bücher.test", "b.test", "xn--bcher-kva.test", dmarc("xn--bcher-kva.test", "p=reject"), "pass none"},
		"no valid IDN":           {"a@ü_.a.test", "b.test", "b.test", reject, "fail reject"},
		"policy unknown":         {"a@a.test", "a.test", "a.test", "_dmarc.a.test FAILS", "temperror none"},
		"walk cut short":         {"a@x.a.test", "b.test", "b.test", reject + "_dmarc.test FAILS", "temperror reject"},
		"key unknown":            {"a@a.test", "b.test", "a.test", reject + "_domainkey.a.test FAILS", "temperror reject"},
		"key not needed":         {"a@a.test", "a.test", "a.test", reject + "_domainkey.a.test FAILS", "pass none"},
		"alignment unknown":      {"a@a.test", "x.a.test", "b.test", reject + "_dmarc.test FAILS", "temperror reject"},
		"forger's DNS fails":     {"a@a.test", "b.test", "b.test", reject + "b.test FAILS", "fail reject"},
		"two fields":             {"boss@a.test\r\nfrom : a@a.test", "a.test", "a.test", reject, "fail reject"},
		"two fields, no policy":  {"a@b.test\r\nFrom: a@c.test", "b.test", "b.test", reject, "permerror none"},
		"behind a stray line":    {"a@b.test\r\nstray\r\nFrom: a@a.test", "b.test", "b.test", reject, "fail reject"},
		"two authors":            {"a@a.test, b@a.test", "a.test", "b.test", reject, "pass none"},
		"two domains":            {"a@b.test, a@a.test", "b.test", "b.test", reject + dmarc("b.test", "p=reject"), "fail reject"},
		"two domains, proven":    {"a@a.test, a@b.test", "a.test", "b.test", reject, "permerror none"},
		"two domains, one fails": {"a@b.test, a@a.test", "c.test", "b.test", reject + dmarc("b.test", "p=reject") + "_domainkey.b.test FAILS", "fail reject"},
		"padded":                 {"a@b.test, a@c.test, a@d.test, a@e.test, a@f.test, a@a.test", "b.test", "b.test", reject, "permerror reject"},
		"address as name":        {`"a@b.test" <a@a.test>`, "b.test", "b.test", reject, "fail reject"},
		"comma in the name":      {"Byron, Ada <a@a.test>", "a.test", "b.test", reject, "pass none"},
		"last dot":               {"a@a.test.", "b.test", "b.test", reject, "fail reject"},
		"text behind":            {"<a@a.test> Bank", "b.test", "b.test", reject, "fail reject"},
		"obsolete syntax":        {"<a@(x(y)) a . test>", "b.test", "b.test", reject, "fail reject"},
		"all encoded":            {"=?utf-8?q?a=40a.test?=", "b.test", "b.test", reject, "fail reject"},
		"huge":                   {strings.Repeat("@(", 1<<18) + "<a@a.test>", "b.test", "b.test", reject, "permerror reject"},
		"nobody":                 {"Undisclosed:;", "a.test", "a.test", reject, "permerror none"},
	} {
		z := zoneOf(k.zone, k.sender+" TXT v=spf1 +all", keyOf(k.signer))
		if r := checked(t, z, clientOf(k.sender), sign(t, k.signer, letter(k.from), namedFields)); outcome(r) != k.want {
			t.Errorf("%s: %s, want %s\n%s", name, outcome(r), k.want, r.Field("id"))
		}
	}
}

func TestSilentDNSOfAForger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		r, err := Check(ctx, zoneOf(dmarc("a.test", "p=reject"), "b.test HANGS"), clientOf("b.test"), read(t, sign(t, "b.test", letter("a@x.a.test"))))
		if err != nil || r.Summary() != "spf=temperror dkim=temperror dmarc=fail header.from=x.a.test policy.dmarc=reject" {
			t.Error(r, err)
		}
	})
}

// Bound on DMARC: 8 KiB of From, 5 domains, and 7 parents of each. Beyond the bound, no further lookup is made.
func TestWalkQuestions(t *testing.T) {
	for domain, want := range map[string]string{
		"a.test":                 "a.test",
		"a.b.c.d.e.f.g.h.i.test": "a.b.c.d.e.f.g.h.i.test d.e.f.g.h.i.test e.f.g.h.i.test f.g.h.i.test g.h.i.test h.i.test i.test test",
	} {
		z := zoneOf(dmarc("a.test", "p=none"))
		newTree(z).claim(t.Context(), domain, &Finding{Domain: domain}, nil)
		if got := strings.ReplaceAll(strings.Join(z.asked, " "), "_dmarc.", ""); got != want {
			t.Errorf("%s: asked %s", domain, got)
		}
	}
}

// oracle follows the steps of sections 4.10 to 4.10.2 one by one. psd has the names with a record.
func oracle(psd map[string]string, start string) (organization, policyOf string) {
	var found []string
	for labels := strings.Split(start, "."); len(labels) > 0; {
		name := strings.Join(labels, ".")
		if psd[name] != "" {
			found = append(found, name)
			if psd[name] != "u" {
				break
			}
		}
		for labels = labels[1:]; len(labels) > 7; {
			labels = labels[1:]
		}
	}
	if len(found) == 0 {
		return start, ""
	}
	last := found[len(found)-1]
	organization = last
	if psd[last] == "y" && last != start {
		organization = start[len(start)-len(last)-2:] // labels have one letter
	}
	for _, name := range []string{start, organization} {
		if slices.Contains(found, name) {
			return organization, name
		}
	}
	return organization, last
}

func TestWalkAgainstOracle(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		labels := rapid.StringMatching(`([ab]\.){0,5}`)
		shared := labels.Draw(t, "shared") + "test"
		author, other := labels.Draw(t, "author")+shared, labels.Draw(t, "other")+shared
		psd := map[string]string{}
		for _, name := range []string{author, other} {
			for ; name != ""; _, name, _ = strings.Cut(name, ".") {
				psd[name] = rapid.SampledFrom([]string{"", "", "u", "u", "y", "n"}).Draw(t, name)
			}
		}
		ours, policyOf := oracle(psd, author)
		var lines []string
		for name, flag := range psd {
			if name == policyOf {
				lines = append(lines, dmarc(name, "p=reject; psd="+flag))
			} else if flag != "" {
				lines = append(lines, dmarc(name, "p=none; psd="+flag))
			}
		}
		want := Verdict{Finding{Fail, author, ""}, PolicyReject}
		theirs, _ := oracle(psd, other)
		if policyOf == "" {
			want.Result, want.Policy = None, PolicyNone
		} else if theirs == ours {
			want.Result, want.Policy = Pass, PolicyNone
		}
		if got := newTree(zoneOf(lines...)).claim(t.Context(), author, &Finding{Pass, other, ""}, nil).verdict(); got != want {
			t.Fatalf("%+v, want %+v", got, want)
		}
	})
}

func FuzzDMARCRecord(f *testing.F) {
	f.Add("v=DMARC1; p=none; sp=quarantine; np=reject; t=y; psd=n; rua=mailto:a@a.test")
	f.Fuzz(func(t *testing.T, text string) {
		r := parseRecord(text)
		if r == nil {
			return
		}
		asked := strings.Contains(strings.ToLower(strings.Join(strings.Fields(text), "")), "p=reject")
		if min(r.p, r.sp, r.np) < PolicyNone || max(r.p, r.sp, r.np) == PolicyReject && !asked {
			t.Errorf("%+v", r)
		}
	})
}
