package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// errNoProvider says that a host has no use for the secret of the connector of init.
var errNoProvider = errors.New("no connector of this host is known to use the secret of SMTPConnector/" + connectorName)

// providerConnector returns the connector whose file takes the provider's secret on a server. That is the connector of init,
// or else one that reads the same file, or else one to the same provider. No other connector is ever guessed,
// because the test would show the secret to its host.
func providerConnector(conf *directory.Configuration, server string) (*directoryv1.Object, error) {
	if _, known := conf.Server(server); !known {
		return nil, fmt.Errorf("nothing was changed, because the organisation has no Server/%s; if this host was renamed or removed, join it again", server)
	}
	ofInit := connectorIn(conf, connectorName)
	own := connectorsReading(conf, conf.FilesNamedFor(server))
	sendsOverIt := slices.ContainsFunc(conf.SMTPConnectorsOf(server), func(c directory.SMTPConnector) bool { return c.Name == connectorName })
	if sendsOverIt || slices.Contains(own, ofInit) {
		return ofInit, nil
	}
	if enabled := connectorsReading(conf, conf.FilesNeededBy(server)); len(enabled) > 0 {
		own = enabled
	}
	if i := slices.IndexFunc(own, func(o *directoryv1.Object) bool { return secretOf(o) == secretOf(ofInit) }); i >= 0 {
		return own[i], nil
	}
	providers := slices.DeleteFunc(slices.Clone(own), func(o *directoryv1.Object) bool { return !sameProvider(o, ofInit) })
	const byHand = "edit its file with sudoedit, and run 'postroadctl doctor'"
	switch {
	case ofInit == nil && len(own) > 0:
		return nil, fmt.Errorf("nothing was changed, because there is no SMTPConnector/%s, so the provider is unknown; "+
			"to replace the secret of %s, %s", connectorName, withFiles(own), byHand)
	case slices.ContainsFunc(providers, func(o *directoryv1.Object) bool { return secretOf(o) != secretOf(providers[0]) }):
		return nil, fmt.Errorf("nothing was changed, because this host has several secrets for the provider: %s; "+
			"to replace the secret of one connector, %s", withFiles(providers), byHand)
	case len(providers) > 0:
		return providers[0], nil
	case len(own) > 0:
		return nil, fmt.Errorf("%w. To replace the secret of %s, %s", errNoProvider, withFiles(own), byHand)
	case ofInit != nil && secretOf(ofInit) == "":
		return nil, errOtherKind
	}
	return nil, errNoProvider
}

// sameProvider reports whether a connector shows its secret only to the hosts that get the secret of init's connector.
// A connector that is reserved for some senders usually has an account of its own.
func sameProvider(connector, ofInit *directoryv1.Object) bool {
	a, b := directory.WithConnectorPreset(connector.GetSmtpConnector()), directory.WithConnectorPreset(ofInit.GetSmtpConnector())
	if len(a.GetSenders()) > 0 || len(a.GetSmartHosts()) == 0 {
		return false
	}
	sameHosts := slices.Equal(slices.Sorted(slices.Values(a.GetSmartHosts())), slices.Sorted(slices.Values(b.GetSmartHosts())))
	x, y := a.GetCredentials().GetOauth(), b.GetCredentials().GetOauth()
	return sameHosts && x.GetTokenUrl() == y.GetTokenUrl() && strings.EqualFold(x.GetTenant(), y.GetTenant())
}

// connectorIn returns the SMTP connector with a name, or nil.
func connectorIn(conf *directory.Configuration, name string) *directoryv1.Object {
	for _, o := range conf.Objects() {
		if directory.KeyOf(o) == (directory.Key{Kind: directory.KindSMTPConnector, Name: name}) {
			return o
		}
	}
	return nil
}

// connectorsReading returns the connectors whose secret is among the files of a server.
func connectorsReading(conf *directory.Configuration, files []directory.NamedFile) (connectors []*directoryv1.Object) {
	for _, f := range files {
		if f.Object.Kind != directory.KindSMTPConnector {
			continue
		}
		if o := connectorIn(conf, f.Object.Name); secretOf(o) == f.Path && !slices.Contains(connectors, o) {
			connectors = append(connectors, o)
		}
	}
	return connectors
}

func withFiles(connectors []*directoryv1.Object) string {
	var all []string
	for _, o := range connectors {
		all = append(all, fmt.Sprintf("%s (%s)", directory.KeyOf(o), secretOf(o)))
	}
	return strings.Join(all, ", ")
}

// adviseOtherHosts says what new secrets and changes leave to be done elsewhere, because no file travels between hosts.
func (h *Host) adviseOtherHosts(ctx context.Context, d store, self string, changes []directory.Change, renewed ...string) {
	files := slices.Compact(slices.Sorted(slices.Values(append(newCopies(changes), renewed...))))
	if len(files)+len(changes) == 0 {
		return
	}
	conf, err := configurationWith(ctx, d)
	if err != nil {
		h.say("It is unknown whether other hosts need new files: %v. Check with 'postroadctl doctor'.", err)
		return
	}
	for _, file := range files {
		h.adviseOfCopy(conf, self, file)
	}
	for _, ch := range changes {
		old := secretOf(ch.Before)
		if old == "" || old == secretOf(ch.After) {
			continue
		}
		for _, o := range conf.Objects() {
			if secretOf(o) == old {
				h.say("%s has not changed, and still uses %s. Change it with 'postroadctl patch'.", directory.KeyOf(o), old)
			}
		}
	}
}

// adviseOfCopy names the other servers that read a file. It prefers the command to a copy, because only the command tests a secret.
func (h *Host) adviseOfCopy(conf *directory.Configuration, self, file string) {
	var byCommand, byCopy []string
	for _, s := range conf.Servers() {
		if s.Name == self || !slices.ContainsFunc(conf.FilesNeededBy(s.Name), func(f directory.NamedFile) bool { return f.Path == file }) {
			continue
		}
		if connector, _ := providerConnector(conf, s.Name); !h.inImage && secretOf(connector) == file {
			byCommand = append(byCommand, s.Name)
		} else {
			byCopy = append(byCopy, s.Name)
		}
	}
	if len(byCommand) > 0 {
		h.say("These hosts also read %s: %s. Run this on each that lacks the new secret:\n  sudo %s --%s FILE",
			file, strings.Join(byCommand, ", "), reconfigureCommand, secretFlag)
	}
	if len(byCopy) > 0 {
		h.say("These hosts also read %s: %s. Copy it to the same path there, with its owner and mode.", file, strings.Join(byCopy, ", "))
	}
}
