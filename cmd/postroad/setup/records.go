package setup

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// addresses are those that DNS should give for the host. Debian maps a host's own name to 127.0.1.1,
// which is of no use to others. If the address is a guess, others are the addresses of its family that were not chosen.
func (a Answers) addresses(ctx context.Context) (found, others []netip.Addr) {
	if at, err := netip.ParseAddr(a.Address); err == nil {
		return []netip.Addr{at}, nil
	}
	found, _ = lookup(ctx, a.Hostname)
	found = slices.DeleteFunc(found, func(at netip.Addr) bool { return !at.IsGlobalUnicast() })
	if at, err := netip.ParseAddr(ownAddress()); err == nil && len(found) == 0 {
		found = append(found, at)
		others = slices.DeleteFunc(ownAddresses(), func(other netip.Addr) bool { return other == at || other.Is4() != at.Is4() })
	}
	return found, others
}

// published says which records of a mail system the domain already has.
type published struct{ spf, dmarc, otherMX bool }

// published takes a lookup that fails for a missing record. Doctor reports a name server that does not answer.
func (a Answers) published(ctx context.Context) published {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	hasText := func(name, version string) bool {
		texts, _ := net.DefaultResolver.LookupTXT(ctx, name+".")
		return slices.ContainsFunc(texts, func(t string) bool { return strings.HasPrefix(strings.ToLower(t), version) })
	}
	hosts, _ := net.DefaultResolver.LookupMX(ctx, a.Domain+".")
	here := slices.ContainsFunc(hosts, func(mx *net.MX) bool { return strings.EqualFold(mx.Host, a.Hostname+".") })
	return published{spf: hasText(a.Domain, "v=spf1"), dmarc: hasText("_dmarc."+a.Domain, "v=dmarc1"), otherMX: len(hosts) > 0 && !here}
}

// needsPublishing says whether a key waits for `dkim publish`. A followed file can ask for that step.
func needsPublishing(keys []*directoryv1.KeyStatus) bool {
	return slices.ContainsFunc(keys, func(k *directoryv1.KeyStatus) bool { return k.GetState() <= directoryv1.KeyState_KEY_STATE_CREATED })
}

func printKeyRecords(w io.Writer, keys []*directoryv1.KeyStatus) {
	for _, k := range keys {
		fmt.Fprintf(w, "%s.\tIN TXT\t%s\n", k.GetRecordName(), view.TXTValue(k.GetRecordValue()))
	}
}

// printRecords prints the DNS records of an Internet host, as lines of a zone file.
func (a Answers) printRecords(out io.Writer, addresses, others []netip.Addr, keys []*directoryv1.KeyStatus, has published) error {
	w := tabwriter.NewWriter(out, 0, 0, 1, ' ', 0)
	for _, at := range addresses {
		kind := "A"
		if at.Is6() {
			kind = "AAAA"
		}
		fmt.Fprintf(w, "%s.\tIN %s\t%s\n", a.Hostname, kind, at)
	}
	if len(others) > 0 {
		var texts []string
		for _, at := range others {
			texts = append(texts, at.String())
		}
		fmt.Fprintf(w, "; This host also has %s. The record above needs the address that other hosts connect to.\n", strings.Join(texts, ", "))
	}
	printKeyRecords(w, keys)
	fmt.Fprintf(w, "%s.\tIN MX\t10 %s.\n", a.Domain, a.Hostname)
	// Doctor extends an existing SPF record, and names this host by its address while the MX records lead elsewhere.
	byDoctor := has.spf || has.otherMX && a.SmartHost == ""
	if !byDoctor {
		fmt.Fprintf(w, "%s.\tIN TXT\t%q\n", a.Domain, doctor.FirstSPF)
	}
	if !has.dmarc {
		fmt.Fprintf(w, "_dmarc.%s.\tIN TXT\t%q\n", a.Domain, doctor.FirstDMARC(a.Domain))
	}
	if has.otherMX {
		fmt.Fprintf(w, "; Another host receives the mail of %s today. Change the MX record last.\n", a.Domain)
	}
	if byDoctor && a.SmartHost == "" {
		fmt.Fprintln(w, "; The domain must have one SPF record, which allows this host and all other senders. 'postroadctl doctor' prints it if it needs a change.")
	}
	if len(addresses) == 0 || slices.ContainsFunc(addresses, doctor.Private) {
		fmt.Fprintf(w, "; In public DNS, %s needs the address at which the Internet reaches this host.\n", a.Hostname)
	}
	if a.SmartHost != "" {
		fmt.Fprintln(w, "; Mail is sent through your smart host. Add its provider's include: to the SPF record, before its last term.")
	} else {
		fmt.Fprintf(w, "; Ask the provider of that address for a PTR record (reverse DNS) with the name %s.\n", a.Hostname)
	}
	return w.Flush()
}
