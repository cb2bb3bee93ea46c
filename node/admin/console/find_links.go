package console

import (
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// topLink leads from a row of Traffic to its mail in the same period, or to its connector. It is
// empty if the row names nothing that can be looked up.
func topLink(kind trackingv1.TopTableKind, name, since string) string {
	find := func(pairs ...string) string { return link("/find", append(pairs, "since", since)...) }
	if strings.HasSuffix(name, "...") || strings.HasPrefix(name, "(") { // a name that was cut, or "(no connector)"
		return ""
	}
	first, rest, _ := strings.Cut(name, " ")
	switch kind {
	case trackingv1.TopTableKind_TOP_TABLE_KIND_SENDERS:
		if name == "<>" || strings.Contains(name, "@") {
			return find("sender", name)
		}
	case trackingv1.TopTableKind_TOP_TABLE_KIND_ACCOUNTS:
		return find("account", name)
	case trackingv1.TopTableKind_TOP_TABLE_KIND_APPLICATIONS:
		if first == "account" {
			return find("account", rest)
		}
	case trackingv1.TopTableKind_TOP_TABLE_KIND_DOMAINS:
		return find("recipient", "@"+name)
	case trackingv1.TopTableKind_TOP_TABLE_KIND_NO_TLS:
		return find("recipient", "@"+name, "tls", "none")
	case trackingv1.TopTableKind_TOP_TABLE_KIND_CONNECTORS:
		return link("/configuration", "q", name) // the row does not say which kind of connector it is
	case trackingv1.TopTableKind_TOP_TABLE_KIND_CLIENTS, trackingv1.TopTableKind_TOP_TABLE_KIND_DEVICES:
		if address, _, _ := strings.Cut(name, ": "); isClientAddress(address) {
			return find("client", address)
		}
	case trackingv1.TopTableKind_TOP_TABLE_KIND_LIMITS: // "account ada: 500 recipients in 1h (hold)"
		if who, _, _ := strings.Cut(rest, ": "); first == "account" || first == "client" && isClientAddress(who) {
			return find(first, who)
		}
	case trackingv1.TopTableKind_TOP_TABLE_KIND_ERRORS: // "5.1.1 example.com", "5.7.1 at RCPT" or "refused at CONNECT"
		_, isStatus := mail.ParseStatus(first)
		switch refusal := strings.HasPrefix(rest, "at "); {
		case refusal && isStatus:
			return find("state", "refused", "code", first)
		case refusal:
			return find("state", "refused")
		case isStatus && rest != "":
			return find("code", first, "recipient", "@"+rest)
		case isStatus:
			return find("code", first)
		}
	}
	return ""
}

func isClientAddress(text string) bool {
	_, notAddress := netip.ParseAddr(text)
	_, notNetwork := netip.ParsePrefix(text)
	return notAddress == nil || notNetwork == nil
}

// Link leads from a finding to the mail or the object that it is about. It is empty for a thing
// that has no page, on a host without a name.
func (f doctorFinding) Link() string {
	object := f.GetObject()
	node := ""
	if len(f.GetNodes()) == 1 {
		node = f.GetNodes()[0]
	}
	if queue, ok := strings.CutPrefix(object, "queue "); ok { // the name is a destination, or else the ID of a queue
		return link("/queues/messages", "node", node, "filter", fmt.Sprintf("destination = %q or queue = %q", queue, queue))
	}
	switch kind, name, _ := strings.Cut(object, "/"); {
	case f.GetCode() == doctor.RateLimit:
		return link("/traffic", "table", "limits", "since", "24h")
	case kind == directory.KindServer && name != "":
		return "/nodes/" + url.PathEscape(name)
	case f.GetCode() == doctor.MailFailed:
		return link("/queues/messages", "node", node, "queue", mail.QueueFailed)
	case directory.IsKind(kind) && name != "":
		return objectLink(directory.Key{Kind: kind, Name: name})
	case slices.Contains([]string{doctor.MX, doctor.SPFRecord, doctor.SPFAddress, doctor.DKIM, doctor.DMARC}, f.GetCode()) && object != "":
		return link("/tasks/dns", "domain", object)
	case object == "queues":
		return "/queues"
	case strings.HasPrefix(object, doctor.Etcd):
		return "/nodes"
	case node != "":
		return "/nodes/" + url.PathEscape(node)
	}
	return ""
}
