package doctor

import (
	"fmt"
	"time"
)

// failOfACME is how long before its end a certificate that cannot be renewed is a failure.
const failOfACME = 7 * day

// Order is the state of one host name that gets its certificate by ACME.
type Order struct {
	Name string
	// ByDNS is true for DNS-01, and false for HTTP-01.
	ByDNS bool
	// Ends is zero until the first certificate arrives.
	Ends time.Time
	// Cause and Problem are empty if all is well. A cause is an error type of RFC 8555, or one of
	// those in package acme.
	Cause, Problem string
	// Next is the time of the next order if that is held back, and WaitFile records it.
	Next     time.Time
	WaitFile string
}

// Orders judges the certificates that come by ACME.
func Orders(orders []Order, now time.Time) (found []Finding) {
	if len(orders) == 0 {
		return []Finding{Skipped(ACMEFailing, "No virtual server has tls.acme.")}
	}
	for _, o := range orders {
		f := Finding{Code: ACMEFailing, Result: Fail, Object: o.Name}
		switch {
		case o.Ends.IsZero():
			f.Text = "The name has no public certificate yet"
		case now.After(o.Ends):
			f.Text = "The certificate expired on " + date(o.Ends)
		case o.Problem == "":
			continue
		default:
			f.Result = failIf(o.Ends.Sub(now) < failOfACME)
			f.Text = fmt.Sprintf("The certificate expires on %s and cannot be renewed", date(o.Ends))
		}
		if o.Problem == "" {
			f.Result = Warn
			f.Text = f.Text + "; an order is under way."
			f.Cure = "Run this check again in a minute."
			found = append(found, f)
			continue
		}
		f.Text = sentence(f.Text + ": " + o.Problem)
		f.Cure = o.cure()
		switch {
		case !o.Next.After(now):
		case o.Cause == "peer":
			f.Result = Warn
			f.Cure = fmt.Sprintf("%s Otherwise this node orders with a new key on %s.", f.Cure, date(o.Next))
		case o.Cause == "rateLimited":
			f.Cure += fmt.Sprintf(" The next order is on %s.", date(o.Next))
		default:
			f.Cure += fmt.Sprintf(" The next order is on %s. To order at once, ", date(o.Next))
			f.InImage = &Variant{Cure: f.Cure + "delete this file in the volume, from outside the container:", Paste: shellWord(o.WaitFile)}
			f.Cure += "run this on the node's host:"
			f.Paste = "rm " + shellWord(o.WaitFile)
		}
		found = append(found, f)
	}
	return found
}

func (o Order) cure() string {
	switch o.Cause {
	case "file":
		return "Install or correct the file on this host, as the error says. No restart is needed."
	case "storage":
		return "Make room in the data folder, and let the node's user write to it. Restore a damaged file, or remove it to get a new key."
	case "port":
		return "Stop the program that has the port. Or set tls.acme.httpBinding to another port and let that program forward " +
			"/.well-known/acme-challenge/ there, or use tls.acme.dnsUpdate."
	case "unreachable":
		return "Let the node reach the authority by HTTPS, and check tls.acme.url. A private authority may need tls.acme.caFile."
	case "update":
		return "Check that the name server knows the same TSIG key, that it lets this key change the TXT record, and that its clock is right. " +
			"If another server takes the updates, set tls.acme.dnsUpdate.server."
	case "zone":
		return "Correct the name's DNS records, or set tls.acme.dnsUpdate.resolvers to resolvers that see the public zone."
	case "propagation":
		return "Check the zone transfers to that name server, and that the update reaches the public view of the zone."
	case "peer":
		return "Start that node, or remove the name from its tls.acme."
	case "rateLimited":
		return "Wait, because the authority limits how often a name may be ordered."
	case "caa":
		return "Add the authority to the CAA records of the domain."
	case "rejectedIdentifier":
		return "Write a name that this authority certifies in tls.acme.names. A public authority refuses internal names."
	case "invalidContact", "unsupportedContact":
		return "Correct tls.acme.email."
	case "badCSR", "badPublicKey":
		return "Give tls.acme.keyFile a key that the authority accepts, such as ECDSA P-256 or RSA 2048."
	case "externalAccountRequired":
		return "Choose another authority in tls.acme.url, because Postroad does not support external account binding."
	case "connection", "dns", "unauthorized", "incorrectResponse", "tls":
		if o.ByDNS {
			return "Check that the public name servers of the zone serve the updated record. If the zone also has an internal view, " +
				"set tls.acme.dnsUpdate.server and tls.acme.dnsUpdate.resolvers."
		}
		return "Check that every A and AAAA record of the name leads to a running node that has the name in tls.acme, and that " +
			"the Internet can reach its port 80. A host that cannot be reached needs tls.acme.dnsUpdate."
	}
	return "Check tls.acme of the virtual server, and the authority's status page."
}
