package postfix

import (
	"fmt"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// noteCertificates lists the files of certificates and keys, which an archive never has.
func (c *converter) noteCertificates() {
	var files []string
	for _, o := range c.Objects() {
		for _, f := range directory.FilesOf(o) {
			if strings.HasPrefix(f.Field, "tls.") || strings.HasPrefix(f.Field, "clientCertificate.") {
				files = append(files, f.Path)
			}
		}
	}
	slices.Sort(files)
	if files = slices.Compact(files); len(files) > 0 {
		c.Step("The user postroad on " + c.Server() + " must be able to read these certificates and keys, so copy them to a new host: " +
			strings.Join(files, ", ") + ". Until then, the settings that name them do not apply, and mail that needs those settings waits.")
	}
}

// noteOldTLS does not allow the old versions for all clients, because most sites have them only by Postfix's default.
func (c *converter) noteOldTLS() {
	var names []string
	for _, l := range c.listeners {
		if l.oldTLS {
			names = append(names, l.name)
		}
	}
	if names == nil {
		return
	}
	step := "Postfix allowed TLS 1.0 or 1.1, and a device that has nothing newer now fails at the handshake. For such devices, copy the VirtualServer " +
		strings.Join(names, " or ") + " under another name and without defaultSender, and add `clients: [ADDRESS]` and `tls: true` in oldDevices."
	if slices.ContainsFunc(c.rules, func(r rule) bool { return strings.Contains(r.spec.Match, "virtualserver") }) {
		step += " Add the copy to the rules that name the original."
	}
	c.Step(step + " `postroadctl top devices` shows the devices that have failed.")
}

// noteLocalSenders reports that Postfix let every user of the host send from any address.
func (c *converter) noteLocalSenders() {
	shop := "shop@" + c.mailDomain()
	text := fmt.Sprintf("a program that calls sendmail can use only its user's own address in your domains, unless it runs as root. "+
		"Mail of www-data from %s leaves from www-data@%s", shop, c.origin)
	if c.routesBySender() {
		text += ", and takes the route and the login of that sender"
	}
	text += fmt.Sprintf(". To allow an address, add `localSenders: [{user: www-data, sendAs: [%s]}]` to the Server in the file. "+
		"`postroadctl replay` names the users and addresses.", shop)
	if slices.ContainsFunc(c.existing, isStrict) {
		c.Step("The organisation is strict, so " + text)
	} else if c.servers == 0 {
		c.differs("In a strict organisation, such as `postroad init` makes, " + text)
	}
}

// mailDomain is a domain of the organisation, for examples.
func (c *converter) mailDomain() string {
	for _, o := range slices.Concat(c.existing, c.Objects()) {
		if domains := o.GetRecipientPolicy().GetDomains(); len(domains) > 0 {
			return domains[0].GetDomain()
		}
	}
	return c.origin
}

func isStrict(o *directory.Object) bool {
	return o.GetOrganization().GetSecurity() == directoryv1.Security_SECURITY_STRICT
}

func (c *converter) routesBySender() bool {
	return c.hasConnector(func(s *directoryv1.SMTPConnector) bool { return len(s.Senders) > 0 })
}

func (c *converter) hasConnector(test func(*directoryv1.SMTPConnector) bool) bool {
	return slices.ContainsFunc(c.Objects(), func(o *directory.Object) bool { return o.GetSmtpConnector() != nil && test(o.GetSmtpConnector()) })
}
