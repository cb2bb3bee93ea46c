package pipeline

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/cluster/topo"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/deliver"
	"github.com/postroad/postroad/node/outbound/resolve"
	"github.com/postroad/postroad/node/outbound/signin"
	"github.com/postroad/postroad/node/route"
	"github.com/postroad/postroad/store/directory"
)

// TryConnector connects and signs in to the smart hosts of an SMTP connector, as a server would under a configuration
// that need not be in effect. It sends no mail.
func TryConnector(ctx context.Context, conf *directory.Configuration, server, connector string) error {
	self, ok := conf.Server(server)
	if !ok {
		return fmt.Errorf("the organisation has no Server/%s", server)
	}
	routes := route.New()
	routes.Update(topo.Build(conf, linkstate.TableOf(nil), self.GUID, 0), conf)
	key := directory.Key{Kind: directory.KindSMTPConnector, Name: connector}
	for _, exit := range routes.Exits() {
		if exit.Object == key {
			return tryHop(ctx, conf, self, exit.Hop)
		}
	}
	return fmt.Errorf("%s does not send over %s, so it cannot test that connector; make the change with 'postroadctl patch'", server, key)
}

// tryHop succeeds if one host works and none refuses the sign-in. CheckEach signs in at only one of the hosts.
func tryHop(ctx context.Context, conf *directory.Configuration, self directory.Server, hop mail.Hop) error {
	if hop.Kind == mail.HopMX { // Smart hosts may be the spare of the MX hosts.
		hop.Kind = mail.HopSmartHost
		hop.Hosts = hop.Options.Smart
		hop.Options.Smart = nil
	}
	if len(hop.Hosts) == 0 {
		return nil
	}
	tokens := signin.NewTokens(nil, nil)
	defer tokens.Close()
	names := resolve.NewSet(func() *directory.Configuration { return conf }, self, zap.NewNop())
	agent := deliver.New(deliver.Options{
		Tokens: tokens,
		ACME:   func(string) (*tls.Certificate, string) { return nil, "" }, // Only the node has these certificates.
		Settings: func(h mail.Hop) deliver.Settings {
			s := settingsOf(conf.SendsBy(self.Name, h))
			s.Hostname = cmp.Or(s.Hostname, self.Spec.GetFqdn())
			s.Resolver = names.Of(h)
			return s
		},
	})
	var failures []error
	refused := false
	checked := agent.CheckEach(ctx, hop)
	for i, c := range checked {
		if c.Failed != "" {
			failures = append(failures, fmt.Errorf("%s: %s", hop.Hosts[i], mail.Visible([]byte(c.Outcome.Text))))
		}
		refused = refused || c.Failed == deliver.PhaseAuth
	}
	if !refused && len(failures) < len(checked) {
		return nil
	}
	return errors.Join(failures...)
}
