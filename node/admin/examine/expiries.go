package examine

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/secretfile"
)

// secrets returns the secrets of this server whose end is noted.
func (h Host) secrets(conf *directory.Configuration) (all []doctor.Secret) {
	h.eachCredentials(conf, func(object string, c *directoryv1.OutboundCredentials) {
		if day, err := time.Parse(time.DateOnly, c.GetExpires()); err == nil { // apply has refused any other text
			all = append(all, doctor.Secret{Object: object, User: c.GetUser(), File: secretFile(c), LastDay: day})
		}
	})
	for _, s := range h.signInSecrets(conf) {
		if !slices.Contains(all, s) {
			all = append(all, s)
		}
	}
	for i, s := range all {
		all[i].Mounted = slices.ContainsFunc(conf.Objects(), func(o *directoryv1.Object) bool {
			return o.GetMetadata().GetLabel() == directory.MountedLabel && directory.KeyOf(o).String() == s.Object
		})
	}
	return all
}

// secretFile returns the file with the password, the client secret or the key of credentials.
func secretFile(c *directoryv1.OutboundCredentials) string {
	if o := directory.OAuth(c); o != nil {
		return o.Files()[0]
	}
	return c.GetPasswordFile()
}

func (h Host) consoleCertificates() []doctor.Certificate {
	if h.Console.Cert == "" {
		return nil
	}
	c := doctor.Certificate{Object: "console of " + h.Name, Use: doctor.UsePublic, File: h.Console.Cert}
	return readPair(c, h.Console.Key)
}

// readPair completes c from its file and the file of its key.
func readPair(c doctor.Certificate, keyFile string) []doctor.Certificate {
	pair, err := secretfile.KeyPair(c.File, keyFile)
	if err != nil {
		c.Err, c.Fix = secretfile.Explain(err)
		return []doctor.Certificate{c}
	}
	return withChain(c, pair)
}

// withChain gives c the dates of a pair, and adds the intermediate authorities that end before it.
func withChain(c doctor.Certificate, pair *tls.Certificate) []doctor.Certificate {
	c.Begins, c.Ends = pair.Leaf.NotBefore, pair.Leaf.NotAfter
	all := []doctor.Certificate{c}
	for _, der := range pair.Certificate[1:] {
		if a, err := x509.ParseCertificate(der); err == nil && a.NotAfter.Before(c.Ends) {
			all = append(all, authority(c.Object, doctor.UseChain, c.File, a))
		}
	}
	return all
}

func authority(object, use, file string, c *x509.Certificate) doctor.Certificate {
	return doctor.Certificate{Object: object, Use: use, File: file, Subject: c.Subject.String(), Begins: c.NotBefore, Ends: c.NotAfter}
}

// trustedAuthorities reads the CA files by which this server verifies LDAP and ACME servers. The
// checks of those report a file that cannot be used.
func (h Host) trustedAuthorities(conf *directory.Configuration) (all []doctor.Certificate) {
	read := func(object, file string) {
		for _, c := range caFile(file) {
			all = append(all, authority(object, doctor.UseTrusted, file, c))
		}
	}
	for _, s := range h.sourcesInUse(conf) {
		read("DirectorySource/"+s.Name, s.Spec.GetCaFile())
	}
	for _, v := range h.Running(conf) {
		read("VirtualServer/"+v.Name, v.Spec.GetTls().GetAcme().GetCaFile())
	}
	return all
}

// mostAuthorities tells an organisation's own CA file from a bundle of public roots, in which some
// root that nobody needs is always about to expire.
const mostAuthorities = 10

// caFile returns the certificates of a file in PEM or DER, without those that a later one of the
// same subject replaces.
func caFile(path string) []*x509.Certificate {
	all, _ := secretfile.Authorities(path)
	if len(all) > mostAuthorities {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(all), func(c *x509.Certificate) bool {
		return slices.ContainsFunc(all, func(o *x509.Certificate) bool {
			return bytes.Equal(o.RawSubject, c.RawSubject) && o.NotAfter.After(c.NotAfter)
		})
	})
}
