package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
)

// View says whose picture of a domain the name server gives.
type View uint8

// Views.
const (
	UnknownView View = iota
	PublicView       // The domain's name servers or mail hosts have public addresses.
	InsideView       // The zone is an inside copy (split DNS).
)

// Domain is what DNS has for one of our domains. Parts that do not concern the node are zero.
type Domain struct {
	Name string
	// Main says that the domain is known to be in use for mail.
	Main, Shared bool
	// Unknown is why DNS did not say whether the domain exists.
	Unknown string
	Exists  bool
	View    View
	// ViewInDoubt says that a question about the zone got no answer.
	ViewInDoubt bool

	// Hosts are the MX hosts. NullMX and Implicit say that there is none because the domain declines
	// mail, or because its own address leads to us.
	Hosts            []MailHost
	NullMX, Implicit bool

	SPFRecords []string
	SPF        []SPFResult
	// DMARC is "pass", "none", "permerror" or "temperror".
	DMARC, DMARCReason string
	Keys               []PublishedKey
	// Unsigned says that neither a key nor a milter can sign the domain's mail.
	Unsigned bool
	// HasNewKey says that a DKIM key was created for the domain, and does not sign yet.
	HasNewKey bool
	Policy    *STSPolicy
}

// MailHost is the host of an MX record.
type MailHost struct {
	Name      string
	Addresses []netip.Addr
	Unknown   bool
	// Ours says that it is a server of the organisation, and Here that it is this node.
	Ours, Here bool
}

// SPFResult is what a receiver finds for one address, in the words of RFC 7208.
type SPFResult struct {
	Face           Face
	Address        netip.Addr
	Result, Reason string
	// Hidden is a host name that decides the result, and whose public address the name server does not show.
	Hidden string
}

// PublishedKey is a DKIM key that signs.
type PublishedKey struct {
	Object, RecordName, RecordValue string
	// Problem is what is wrong with the record. Broken says that signatures fail because of it.
	Problem, Unknown string
	Broken           bool
}

// HostsInDoubt reports whether DNS has left open which of the domain's MX hosts lead to this node.
func (d Domain) HostsInDoubt() bool {
	return d.Unknown != "" || slices.ContainsFunc(d.Hosts, func(h MailHost) bool { return h.Unknown && !h.Here })
}

// DomainChecks are the checks that [JudgeDomains] judges.
func DomainChecks() []string { return []string{MX, SPFRecord, SPFAddress, DKIM, DMARC, MTASTS} }

// JudgeDomains judges the records of the domains. leftOut counts those for which there was no time.
func JudgeDomains(faces Faces, domains []Domain, leftOut int) (found []Finding) {
	skipped := map[string]string{}
	if len(faces.Receivers()) == 0 {
		const why = "The node is not known to accept mail from the Internet on port 25."
		skipped[MX] = why
		skipped[MTASTS] = why
		found = unserved(faces, domains)
	}
	if len(faces.Senders()) == 0 {
		skipped[SPFRecord] = faces.whyNoSender()
		skipped[SPFAddress] = faces.whyNoSender()
	}
	if !faces.OnInternet() {
		skipped[DMARC] = "The node is not known to be on the Internet."
	}
	mayNeedKey := func(d Domain) bool { return len(d.Keys) > 0 || d.Unknown != "" || d.Unsigned && d.Main && faces.sure() }
	if !slices.ContainsFunc(domains, mayNeedKey) {
		skipped[DKIM] = "The node signs no mail with DKIM."
	}
	var codes []string
	for _, code := range DomainChecks() {
		switch {
		case skipped[code] != "":
			found = append(found, Skipped(code, skipped[code]))
		case len(domains)+leftOut == 0:
			found = append(found, Skipped(code, "The organisation has no public domain."))
		default:
			codes = append(codes, code)
		}
	}
	for _, d := range domains {
		found = append(found, d.judge(faces, codes)...)
	}
	found = Shortened(found)
	if leftOut > 0 {
		for _, code := range codes {
			found = append(found, Finding{Code: code, Result: Skip, Object: syntax.Count(leftOut, "domain"),
				Text: "There was no time for these domains. The next run takes the domains in another order."})
		}
	}
	return found
}

func (d Domain) judge(faces Faces, codes []string) (found []Finding) {
	switch {
	case len(codes) == 0:
		return nil
	case d.Unknown != "" && faces.sure() && d.Main:
		return append(d.unanswered(codes, d.Unknown), Finding{Code: codes[0], Result: Warn, Object: d.Name,
			Text: "DNS gives no answer about the domain: " + d.Unknown + ".", Cure: "Check the domain's name servers and its DNSSEC signatures."})
	case d.Unknown != "":
		return d.unanswered(codes, d.Unknown)
	case !d.Exists && faces.OnInternet():
		// Its missing records are one fault, not five.
		f := Finding{Code: codes[0], Result: failIf(faces.sure() && d.Main), Object: d.Name, Text: "The domain does not exist in DNS.",
			Cure: "Check its spelling and its registration, and publish its records. If it is no longer yours, remove it from the RecipientPolicy."}
		if f.Code == MX {
			f.Paste = mxRecord(d.Name, faces)
		}
		found = []Finding{f}
		for _, code := range codes[1:] {
			found = append(found, Finding{Code: code, Result: Skip, Object: d.Name, Text: f.Text})
		}
	default:
		mx, spf := d.judgeMX(faces), d.judgeSPF(faces)
		mxFaulty := len(mx) > 0 && mx[0].Result >= Warn
		spfAboutAddress := len(spf) > 0 && spf[0].Code == SPFAddress
		if mxFaulty && spfAboutAddress && d.spfNeedsMX() {
			mx[0].Result = max(mx[0].Result, spf[0].Result) // A cause is as serious as its effect.
		}
		found = slices.Concat(mx, spf, d.judgeDKIM(faces), d.judgeDMARC(), d.judgePolicy())
	}
	presumedInside := d.View == UnknownView && !faces.OnInternet()
	publicZoneHidden := d.View == InsideView || presumedInside
	for i, f := range found {
		if f.Result >= Warn && publicZoneHidden {
			found[i] = Finding{Code: f.Code, Result: Skip, Object: f.Object, Undecided: d.ViewInDoubt,
				Text: "The name server does not show the public zone of " + d.Name + ", so the record cannot be checked from here."}
		}
	}
	return found
}

func (d Domain) unanswered(codes []string, why string) (found []Finding) {
	for _, code := range codes {
		found = append(found, unanswered(code, d.Name, why))
	}
	return found
}

// unserved warns if an MX record leads to a node that takes no mail from strangers on port 25. This
// is no failure, because another program on the host may have that port and pass the mail on.
func unserved(faces Faces, domains []Domain) []Finding {
	own := func(ip netip.Addr) bool {
		return Public(ip) && slices.ContainsFunc(faces, func(f Face) bool { return slices.Contains(f.Host, ip) })
	}
	for _, d := range domains {
		for _, h := range d.Hosts {
			if slices.ContainsFunc(h.Addresses, own) {
				return []Finding{{Code: MX, Result: Warn, Object: d.Name,
					Text:  fmt.Sprintf("The MX host %s is this host, but no virtual server here accepts mail from the Internet on port 25.", h.Name),
					Cure:  "Check bindings, authentication.required and connectionControl of the virtual server, or remove the MX record.",
					Paste: "postroadctl virtualserver list"}}
			}
		}
	}
	return nil
}

func mxRecord(domain string, faces Faces) string {
	return fmt.Sprintf("%s. IN MX 10 %s.", domain, faces.Receivers()[0].Name)
}

func (d Domain) judgeMX(faces Faces) []Finding {
	meantToTakeNoMail := d.NullMX && !d.Main
	if len(faces.Receivers()) == 0 || d.Shared || d.Implicit || meantToTakeNoMail {
		return nil
	}
	var names, dead []string
	var ours, unknown bool
	for _, h := range d.Hosts {
		names = append(names, h.Name)
		unknown = unknown || h.Unknown
		if len(h.Addresses) == 0 && !h.Unknown {
			dead = append(dead, h.Name)
		} else {
			ours = ours || h.Ours
		}
	}
	f := Finding{Code: MX, Result: failIf(faces.sure() && d.Main), Object: d.Name, Cure: "Publish this record.", Paste: mxRecord(d.Name, faces)}
	switch {
	case d.NullMX:
		f.Result = Warn
		f.Text = "The domain declares that it accepts no mail (null MX)."
		f.Cure = "If it should receive mail, replace that record with this one."
	case len(names) == 0:
		f.Text = "The domain has no MX record, so mail from the Internet does not arrive here."
	case len(dead) > 0:
		f.Text = fmt.Sprintf("The MX host %s has no address.", firstFew(dead))
		f.DependsOn = dead
		f.Cure = "Publish an address for that host, or replace its MX record with this one."
		if slices.Equal(dead, []string{faces.Receivers()[0].Name}) {
			f.Cure = "Publish the public address of that host."
			f.Paste = addressRecords(dead[0], addressesWhere(faces.Receivers()[0].Local, Public))
		} else if len(dead) < len(names) {
			f.Cure = "Publish an address for that host, or remove its MX record."
			f.Paste = ""
		}
		f.Result = failIf(f.Result == Fail && len(dead) == len(names))
	case unknown:
		return d.unanswered([]string{MX}, "the address of an MX host could not be looked up")
	case ours:
		return nil
	case !faces.sure():
		f = Finding{Code: MX, Result: Skip, Object: d.Name,
			Text: fmt.Sprintf("The MX records lead to %s. The node cannot tell whether that is a gateway in front of it.", firstFew(names))}
	default:
		f.Result = Warn
		f.Text = fmt.Sprintf("The MX records lead to %s, and to none of your servers.", firstFew(names))
		f.Cure = fmt.Sprintf("If that is a gateway in front of you, admit only its addresses and your own in connectionControl of %s, "+
			"so that spammers cannot go around it. Otherwise replace the records with this one.", faces.Receivers()[0].Object)
	}
	return []Finding{f}
}

func (d Domain) judgeSPF(faces Faces) []Finding {
	declinesMail := len(d.SPFRecords) == 1 && strings.EqualFold(strings.Join(strings.Fields(d.SPFRecords[0]), " "), "v=spf1 -all")
	var refused []netip.Addr
	var first SPFResult
	var unsure []Finding
	for _, r := range d.SPF {
		if r.Hidden != "" {
			unsure = []Finding{{Code: SPFAddress, Result: Skip, Object: d.Name, Text: fmt.Sprintf("The SPF record allows the address of %s. "+
				"The name server gives an inside address for that name, perhaps from /etc/hosts, so the public record cannot be seen from here.", r.Hidden)}}
		} else if r.Result != "pass" && !slices.Contains(refused, r.Address) {
			if refused = append(refused, r.Address); len(refused) == 1 {
				first = r
			}
		}
	}
	if len(refused) == 0 || declinesMail && !d.Main {
		return unsure
	}
	f := Finding{Code: SPFRecord, Result: failIf(first.Face.sure() && d.Main), Object: d.Name, Paste: txtRecord(d.Name, spfWith(d.SPFRecords, refused))}
	switch {
	case first.Result == "temperror":
		return d.unanswered([]string{SPFRecord, SPFAddress}, "the SPF record, or a name in it, could not be looked up")
	case first.Result == "none":
		f.Text = "The domain has no SPF record. Large providers refuse its mail or treat it as spam."
		f.Cure = "Publish this record, after adding any other hosts that send for the domain."
		if d.sendsFromMX(faces) {
			f.Paste = txtRecord(d.Name, FirstSPF)
		}
	case len(d.SPFRecords) > 1:
		f.Text = fmt.Sprintf("The domain has %d SPF records, which receivers treat as an error.", len(d.SPFRecords))
		f.Cure = "Replace them with this one."
	case first.Result == "permerror":
		f.Text = fmt.Sprintf("Receivers cannot evaluate the SPF record: %.200q.", first.Reason)
		f.Cure = fmt.Sprintf("Correct the record, which is now %.500q.", strings.Join(d.SPFRecords, ""))
		f.Paste = ""
	default:
		f.Code = SPFAddress
		f.DependsOn = []string{first.Face.Name}
		f.Text = fmt.Sprintf("The SPF record does not allow the sending address %s; receivers get the result %q.", addressList(refused), first.Result)
		f.Cure = "Replace the SPF record with this one."
		if !slices.Contains(first.Face.Local, first.Address) {
			f.Text += presumed(first.Face.Name)
		}
		return []Finding{f}
	}
	return []Finding{f, {Code: SPFAddress, Result: Skip, Object: d.Name, Text: "The domain has no SPF record that receivers can use."}}
}

// FirstSPF is the record for a domain whose MX hosts send its mail. `postroad init` prints it too. It ends
// softly, because other hosts may send for the domain that nobody has thought of.
const FirstSPF = "v=spf1 mx ~all"

// FirstDMARC is the record with which a domain gets reports, and asks receivers to refuse nothing.
func FirstDMARC(domain string) string { return "v=DMARC1; p=none; rua=mailto:postmaster@" + domain }

// sendsFromMX says whether each sender is an MX host, or is the host that doctor proposes as the first one.
func (d Domain) sendsFromMX(faces Faces) bool {
	return !slices.ContainsFunc(d.SPF, func(r SPFResult) bool {
		needsFirstMX := len(d.Hosts) == 0 && !d.Shared && !d.NullMX && !d.Implicit
		if needsFirstMX && len(faces.Receivers()) > 0 {
			return r.Face.Name != faces.Receivers()[0].Name
		}
		return !slices.ContainsFunc(d.Hosts, func(h MailHost) bool { return h.Name == r.Face.Name })
	})
}

// spfNeedsMX says whether the SPF record allows the domain's MX hosts as senders.
func (d Domain) spfNeedsMX() bool {
	terms := strings.Fields(strings.ToLower(strings.Join(d.SPFRecords, " ")))
	return slices.Contains(terms, "mx") || slices.Contains(terms, "+mx")
}

// spfWith joins SPF records into one that allows more addresses. These come first, so that no
// earlier term can refuse them.
func spfWith(records []string, allow []netip.Addr) string {
	terms := []string{"v=spf1"}
	end := ""
	for _, ip := range allow {
		if ip.Is4() {
			terms = append(terms, "ip4:"+ip.String())
		} else {
			terms = append(terms, "ip6:"+ip.String())
		}
	}
	for _, record := range slices.Sorted(slices.Values(records)) {
		for _, term := range strings.Fields(record)[1:] {
			lower := strings.ToLower(term)
			if strings.TrimLeft(lower, "+-~?") == "all" || strings.HasPrefix(lower, "redirect=") {
				end = term
			} else if !slices.Contains(terms, term) {
				terms = append(terms, term)
			}
		}
	}
	if len(records) == 0 {
		end = "~all"
	}
	return strings.TrimSpace(strings.Join(append(terms, end), " "))
}

func (d Domain) judgeDKIM(faces Faces) (found []Finding) {
	if d.Unsigned && d.Main && faces.sure() {
		f := Finding{Code: DKIM, Result: Warn, Object: d.Name,
			Text:  "No DKIM key signs the domain's mail. Large providers treat unsigned mail as suspect.",
			Cure:  "Create a key, publish the record that the command prints, and then run `postroadctl dkim publish`.",
			Paste: "postroadctl dkim create " + d.Name}
		if d.HasNewKey {
			f.Cure = "The domain has a key that does not sign yet. Publish the record that `postroadctl dkim list` prints, and then run this command."
			f.Paste = "postroadctl dkim publish " + d.Name
		}
		return []Finding{f}
	}
	for _, k := range d.Keys {
		f := Finding{Code: DKIM, Result: failIf(k.Broken), Object: k.Object, Paste: txtRecord(k.RecordName, k.RecordValue),
			Text: fmt.Sprintf("Receivers look for the key at %s. %s", k.RecordName, instruction(k.Problem)),
			Cure: "Publish this record as the only one of its name."}
		if k.Unknown != "" {
			found = append(found, unanswered(DKIM, k.Object, k.Unknown))
		} else if k.Problem != "" {
			found = append(found, f)
		}
	}
	return found
}

func (d Domain) judgeDMARC() []Finding {
	f := Finding{Code: DMARC, Result: Warn, Object: d.Name, Paste: txtRecord("_dmarc."+d.Name, FirstDMARC(d.Name))}
	switch d.DMARC {
	case "none":
		f.Text = "The domain has no DMARC record. Large providers demand one of bulk senders."
		f.Cure = "Publish this record. It asks for reports, and refuses no mail."
	case "permerror":
		f.Text = "Receivers ignore the domain's DMARC policy, because " + d.DMARCReason + "."
		f.Cure = "Publish exactly one valid record, such as this one with your own policy in p=."
	case "temperror":
		f = unanswered(DMARC, d.Name, "_dmarc."+d.Name+" could not be looked up")
	default:
		return nil
	}
	return []Finding{f}
}
