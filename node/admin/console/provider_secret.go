package console

import (
	"cmp"
	"time"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/admin/doctor"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// providerSecret says how a connector signs in, and how its secret is replaced. A session may not name a file, so the page only has the steps.
type providerSecret struct {
	SignIn string
	// End is empty if the connector has no secret.
	End   state
	Steps []secretStep
}

// secretStep is a sentence, with the command that it speaks of, if any.
type secretStep struct{ Text, Command string }

func secretOf(r *request, o *directoryv1.Object) providerSecret {
	spec := o.GetSmtpConnector()
	credentials, certificate := spec.GetCredentials(), spec.GetClientCertificate()
	oauth := credentials.GetOauth()
	const pair = "Get a new certificate and its private key. Both go into one PEM file, unless the next steps name two files."
	var s providerSecret
	var first string
	var files []string
	var newUser bool
	as := "As " + credentials.GetUser()
	switch {
	case oauth.GetServiceAccountFile() != "":
		s.SignIn, files = as+", with the key of a service account", []string{oauth.GetServiceAccountFile()}
		first = "Make a new JSON key for the service account in the Google Cloud console."
	case oauth.GetCertificateFile() != "":
		s.SignIn, files = as+", with the certificate of an OAuth application", []string{oauth.GetCertificateFile(), oauth.GetKeyFile()}
		first = pair + " Upload the certificate to the application " + oauth.GetClientId() + "."
	case oauth != nil:
		s.SignIn, files = as+", with the client secret of an OAuth application", []string{oauth.GetSecretFile()}
		first = "Make a new client secret for the application " + oauth.GetClientId() + ". Copy its value, and not its ID."
	case credentials != nil:
		s.SignIn, files = as+", with a password", []string{credentials.GetPasswordFile()}
		first = "Get a new password for " + credentials.GetUser() + " from the provider."
		if kind := directory.ProviderOf(spec).Credentials; kind.Name != "" {
			first = "Create new " + kind.String() + ". They have a new user name, so change credentials.user together with the password."
			newUser = true
		}
	case certificate.GetCertificateFile() != "":
		s.SignIn, files, first = "With a client certificate", []string{certificate.GetCertificateFile(), certificate.GetKeyFile()}, pair
	case certificate.GetAcmeName() != "":
		return providerSecret{SignIn: "With the client certificate for " + certificate.GetAcmeName() + ", which the node renews by itself"}
	default:
		return providerSecret{SignIn: "None. The provider must know the server by its IP address."}
	}
	at := r.cfg.Place()
	replace := func(lead, file string) secretStep {
		steps, command := doctor.ReplaceSecret(at, directory.KeyOf(o).String(), file)
		return secretStep{lead + steps, command}
	}
	s.Steps = []secretStep{{Text: first}, replace("", files[0])}
	if len(files) > 1 && files[1] != files[0] {
		s.Steps = []secretStep{{Text: first}, replace("For the certificate: ", files[0]), replace("For the private key: ", files[1])}
	}
	if newUser {
		s.Steps = append(s.Steps, newUserStep(at, r.cfg.Node, o))
	}
	s.End = state{idle, "The date is in the certificate, and the health checks warn before it."}
	if credentials != nil {
		s.End = secretEnd(credentials.GetExpires(), r.now)
		s.Steps = append(s.Steps, noteEndStep(at, r.cfg.Node, o))
	}
	return s
}

// newUserStep needs the shell, because a session may not change how a connector sends its password.
func newUserStep(at container.Place, node string, o *directoryv1.Object) secretStep {
	switch mounted := o.GetMetadata().GetLabel() == directory.MountedLabel; {
	case mounted && at.Kind == container.Pod:
		return secretStep{Text: "Set credentials.user of this connector to the new user name in the chart's values, and upgrade the release."}
	case mounted:
		return secretStep{Text: "Set credentials.user to the new user name in the mounted file that has this connector."}
	}
	return secretStep{"Set the new user name.", ctlIn(at, node) + " patch SMTPConnector " + o.GetMetadata().GetName() + " credentials.user=NEW_USER"}
}

// noteEndStep offers no patch for a connector from a mounted file or the chart, because that would be refused.
func noteEndStep(at container.Place, node string, o *directoryv1.Object) secretStep {
	const why = "If the new secret expires, note its last day, so that the health checks warn you 30 days ahead."
	if o.GetMetadata().GetLabel() == directory.MountedLabel {
		secret := doctor.Secret{Object: directory.KeyOf(o).String(), Mounted: true}
		return secretStep{Text: why + " For that, " + secret.NoteEnd(at, "credentials.expires") + "."}
	}
	return secretStep{why, ctlIn(at, node) + " patch SMTPConnector " + o.GetMetadata().GetName() + " credentials.expires=YYYY-MM-DD"}
}

// secretEnd lets doctor judge the date, so that the page and the health checks agree.
func secretEnd(expires string, now time.Time) state {
	day, err := time.Parse(time.DateOnly, expires)
	if err != nil {
		return state{idle, "No expiry date is set, so you will get no warning."}
	}
	switch found := doctor.Secrets(doctor.Place{}, []doctor.Secret{{LastDay: day}}, now); {
	case len(found) == 0:
		return state{good, expires}
	case found[0].Result == doctor.Fail:
		return state{bad, expires + ", which has passed"}
	}
	return state{warning, expires + ", which is soon"}
}

// ctlIn returns the words that run postroadctl for a node in its place.
func ctlIn(at container.Place, node string) string {
	switch at.Kind {
	case container.Image:
		return "docker exec CONTAINER postroadctl"
	case container.Pod:
		return "kubectl -n " + cmp.Or(at.Namespace, "NAMESPACE") + " exec " + node + " -c steward -- postroadctl"
	}
	return "sudo postroadctl"
}
