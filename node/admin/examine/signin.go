package examine

import (
	"crypto/tls"
	"crypto/x509"
	"slices"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/signin"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/secretfile"
)

// connectors returns the enabled SMTP connectors of which this server is a bridgehead.
func (h Host) connectors(conf *directory.Configuration) []directory.SMTPConnector {
	if conf == nil {
		return nil
	}
	return conf.SMTPConnectorsOf(h.Name)
}

// eachAccount visits the credentials with which this server signs in to mail hosts. They may be nil.
func (h Host) eachAccount(conf *directory.Configuration, visit func(object string, _ *directoryv1.OutboundCredentials)) {
	if conf == nil {
		return
	}
	for _, v := range conf.VirtualServersWithSmartHost(h.Name) {
		visit("VirtualServer/"+v.Name, v.Spec.GetOutbound().GetCredentials())
	}
	for _, c := range h.connectors(conf) {
		visit("SMTPConnector/"+c.Name, c.Spec.GetCredentials())
		visit("SMTPConnector/"+c.Name, c.Spec.GetDequeue().GetCredentials())
	}
}

// oauthFiles judges the files from which tokens are requested.
func (h Host) oauthFiles(conf *directory.Configuration) (found []doctor.Finding) {
	h.eachAccount(conf, func(object string, c *directoryv1.OutboundCredentials) {
		if o := directory.OAuth(c); o != nil {
			if p := signin.CheckFiles(container.Here(), *o); p != nil {
				found = append(found, doctor.UnusableOAuthFile(object, p.Text, p.Fix(doctor.ConnectorName(object))))
			}
		}
	})
	return found
}

// signInCertificates reads the certificate files of connectors and of OAuth applications.
func (h Host) signInCertificates(conf *directory.Configuration) (all []doctor.Certificate) {
	for _, c := range h.connectors(conf) {
		if files := c.Spec.GetClientCertificate(); files.GetCertificateFile() != "" {
			cert := doctor.Certificate{Object: "SMTPConnector/" + c.Name, Use: doctor.UsePublic, File: files.GetCertificateFile()}
			all = append(all, readPair(cert, files.GetKeyFile())...)
		}
	}
	h.eachAccount(conf, func(object string, c *directoryv1.OutboundCredentials) {
		if o := c.GetOauth(); o.GetCertificateFile() != "" {
			if pair, err := secretfile.KeyPair(o.GetCertificateFile(), o.GetKeyFile()); err == nil { // oauthFiles reports an error.
				all = append(all, doctor.Certificate{
					Object: object, Use: doctor.UseApplication, File: o.GetCertificateFile(), Begins: pair.Leaf.NotBefore, Ends: pair.Leaf.NotAfter,
				})
			}
		}
	})
	return all
}

// clientUsage judges the purposes of the connectors' certificates. Other checks report one that is missing.
func (n *Node) clientUsage() []doctor.Finding {
	var all []doctor.ClientCertificate
	for _, c := range n.Host.connectors(n.Stages.Catalog.Config()) {
		files := directory.ClientCertificate(c.Spec)
		if files == nil {
			continue
		}
		var pair *tls.Certificate
		file := files.CertificateFile
		if files.ACMEName != "" {
			pair, file = n.Stages.ACME.Certificate(files.ACMEName)
		} else {
			pair, _ = secretfile.KeyPair(file, files.KeyFile)
		}
		if pair != nil {
			all = append(all, doctor.ClientCertificate{Object: "SMTPConnector/" + c.Name, File: file, ForClients: forClients(pair.Leaf),
				Refused: n.isUnrecognised(c.Name) || n.isDistrusted(c.GUID)})
		}
	}
	return doctor.ClientUsage(all)
}

// isUnrecognised says whether mail of a connector is held because its smart host may not know who this server is.
func (n *Node) isUnrecognised(connector string) bool {
	for _, a := range n.Stages.Queues.Alarms() {
		if a.Connector == connector && slices.Contains([]string{"relay", "sign-in", "connection", "refuses-all"}, a.Cause) {
			return true
		}
	}
	return false
}

// isDistrusted says whether the smart host of a connector turned down the client certificate at the last attempt.
// That refusal is temporary, so it holds no mail and raises no alarm.
func (n *Node) isDistrusted(connector mail.GUID) bool {
	return n.Stages.FailedLast(mail.Hop{Connector: connector}) && n.Stages.Agent.RefusedCertificate(connector)
}

// forClients follows RFC 5280 section 4.2.1.12: a certificate that names no purpose is good for all.
func forClients(c *x509.Certificate) bool {
	return len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0 ||
		slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageClientAuth) || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
}
