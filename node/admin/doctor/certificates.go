package doctor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/admin/verify"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// The uses of certificates that the cluster's CA has not issued. Package verify has the other uses.
const (
	UsePublic      = "public"      // of a virtual server or a connector
	UseApplication = "application" // for OAuth
	UseChain       = "chain"       // an authority that is presented with a public certificate
	UseTrusted     = "trusted"     // an authority in the CA file for another server
)

// Objects that are not in the configuration.
const (
	ClusterCA = "cluster CA"
	Etcd      = "etcd"
)

const (
	day = 24 * time.Hour
	// warnOfPublic is later than ACME clients renew: 30 days ahead of 90, or 15 ahead of 45.
	warnOfPublic = 14 * day
	// A public certificate that lives longer than longLived is probably renewed by hand, which takes longer.
	longLived, warnOfLongLived = 100 * day, 28 * day
	shortLived                 = 40 * day
	// warnOfApplication leaves time to find an administrator of the tenant.
	warnOfApplication = 30 * day
)

// Certificate is what a node found in the files of one certificate.
type Certificate struct {
	Object, Use, File string
	// Subject names an authority among the certificates of File.
	Subject string
	// Err says why the files cannot be used. The other facts are missing then.
	Err string
	// Fix is the reader's fix for Err, and may be empty.
	Fix          string
	Begins, Ends time.Time
	// WrongName is what the certificate is for, if that is not WantedName.
	WrongName, WantedName string
	// Issue is the command that issues a certificate of the cluster's CA again.
	Issue string
	// Data is the data folder of the node whose own certificate this is.
	Data string
	// Renewal says who has signed the certificate of a node or an etcd member, and when.
	Renewal *directoryv1.Renewal
}

// IssueCommand returns the command that issues a node's certificate for these hosts.
func IssueCommand(organization, name string, hosts []string) string {
	command := "postroad ca issue --organization " + shellWord(organization) + " --server " + shellWord(name)
	for _, h := range hosts {
		command += " --host " + shellWord(h)
	}
	return command
}

// Certificates judges the files, dates and names of certificates. user is the node's user.
func Certificates(certs []Certificate, user string, now time.Time) (found []Finding) {
	for _, c := range certs {
		f := Finding{Code: CertExpired, Result: Fail, Object: c.Object, Cure: c.renewal(), Paste: c.Issue}
		what := strings.TrimSpace("The certificate " + c.File)
		if c.Subject != "" {
			// Only a warning, because the other side may have another path to a root, or not need this one.
			what = fmt.Sprintf("The certificate of the authority %q in %s", c.Subject, c.File)
			f.Code = CertExpiring
			f.Result = Warn
		}
		switch fault := phrase.FaultOf(c.Err); {
		case fault == phrase.FaultOwnWithdrawn:
			f = c.withdrawn()
		case fault == phrase.FaultCAExpired:
			f = Finding{Code: CertExpired, Result: Fail, Object: ClusterCA,
				Text: "The certificate of the cluster's CA has expired, so new connections between nodes fail.",
				Cure: instruction(verify.CertificateAdvice(fault))}
		case fault.Expired() || fault == phrase.FaultNotYetValid:
			f.Text = "The node cannot use its " + sentence(phrase.WithoutCure(c.Err))
			f.Cure = "Check the host's clock. " + f.Cure
		case c.Err != "":
			f.Code = CertUnreadable
			f.Text = "The files cannot be used: " + sentence(c.Err)
			const general = "Put the certificate, its key and any CA file in place in PEM format, and let the node's user read them " +
				"and enter their folders. The node reads changed files without a restart."
			f.Cure = general
			f.Paste = ""
			if c.Fix != "" {
				f.Cure = instruction(c.Fix) + " The node reads changed files without a restart."
			}
			if before, denied := strings.CutSuffix(c.Err, ": "+string(phrase.PermissionDenied)); denied {
				file := strings.TrimPrefix(lastClause(before), "open ")
				f.Paste = letRead(user, file)
				f.InImage, f.InPod = advise(f.Cure, mountReadable), advise(f.Cure, podReadable)
				if c.Fix != "" { // it suits the place already
					f.InImage, f.InPod = advise(f.Cure), advise(f.Cure)
				}
				if needsSSLCertGroup(file) { // c.Fix names another group than the command does
					f.Cure = general
				}
			}
		case c.Ends.IsZero():
			continue
		case now.After(c.Ends):
			f.Text = fmt.Sprintf("%s expired on %s.", what, date(c.Ends))
		case now.Before(c.Begins) && c.Subject == "":
			f.Text = fmt.Sprintf("%s is not valid before %s.", what, date(c.Begins))
			f.Cure = "Check the host's clock. " + f.Cure
		case c.Ends.Sub(now) < c.Warning():
			f.Code = CertExpiring
			f.Result = Warn
			f.Text = fmt.Sprintf("%s expires on %s.", what, date(c.Ends))
			f.Ends = c.Ends
		}
		if f.Text != "" {
			found = append(found, f)
		}
		if c.Err != "" {
			found = append(found, c.unread(f.Code)...)
		}
		if c.WrongName != "" {
			found = append(found, c.wrongName())
		}
	}
	// Virtual servers often share a certificate, whose fault is then one cause.
	for i, f := range found {
		if first := slices.IndexFunc(found[:i], func(o Finding) bool { return o.Text == f.Text }); first >= 0 && f.Result >= Warn {
			found[i].DependsOn = append(f.DependsOn, found[first].Object)
		}
	}
	return found
}

// unread marks the checks that have learnt nothing from files that cannot be used. reported is the one that says so.
func (c Certificate) unread(reported string) (found []Finding) {
	if !c.Ends.IsZero() { // The files were read, and the certificate is withdrawn.
		return nil
	}
	for _, code := range []string{CertExpired, CertWrongName, CertExpiring} {
		if code != reported {
			found = append(found, Finding{Code: code, Result: Skip, Undecided: true, Object: c.Object, Text: "The certificate cannot be loaded."})
		}
	}
	return found
}

func (c Certificate) wrongName() Finding {
	f := Finding{Code: CertWrongName, Result: Fail, Object: c.Object, Paste: c.Issue,
		Text: fmt.Sprintf("The certificate %s is for %s, not for %s.", c.File, c.WrongName, c.WantedName),
		Cure: "Correct name and organization in node.yaml, or issue this node's certificate on the host of the CA and copy it here."}
	if c.Use == UsePublic {
		f.Result = Warn
		f.Cure = fmt.Sprintf("Get a certificate that includes %s, or set fqdn of the virtual server to a name that the certificate has.", c.WantedName)
	}
	return f
}

// Warning is how long before its end a certificate is warned of.
func (c Certificate) Warning() time.Duration {
	switch life := c.Ends.Sub(c.Begins); {
	case c.Use == verify.UseAuthority || c.Use == verify.UseEtcdAuthority:
		return verify.WarnOfAuthority
	case c.Use == UseApplication:
		return warnOfApplication
	case c.Use == UseTrusted || c.Use == UseChain:
		return min(warnOfApplication, life/4)
	case c.Use != UsePublic:
		return verify.WarnAhead(c.Renewal, c.Ends)
	case life <= shortLived:
		return life / 4
	case life > longLived:
		return warnOfLongLived
	}
	return warnOfPublic
}

func (c Certificate) renewal() string {
	if c.Renewal.GetSignedBy() != "" {
		return instruction(verify.RenewalCure)
	}
	switch c.Use {
	case verify.UseAuthority:
		return instruction(verify.CertificateAdvice(phrase.FaultCAExpired))
	case UseChain:
		return "Get the present chain from the issuer of your certificate, and replace the old one in the file. No restart is needed."
	case UseTrusted:
		return "Add the authority's new certificate to the file, and remove the old one when no server needs it. No restart is needed."
	case UseApplication:
		return "Make a new certificate, upload it to the application at the provider, and then copy it and its key over the old files. No restart is needed."
	case verify.UseNode:
		return "Issue it again on the host of the CA, and copy the certificate and its key over the old files. No restart is needed."
	}
	return "Get a new certificate from its issuer, and copy it and its key over the old files. No restart is needed."
}
