package main

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/postroad/postroad/node"
	"github.com/postroad/postroad/node/authority/issuer"
	"github.com/postroad/postroad/node/authority/member"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/cluster/transport"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
	"github.com/postroad/postroad/store/directory"
)

// memberRenewal is a Renewer that knows the Servers from the member's own database.
type memberRenewal struct {
	issuer.Renewer
	known atomic.Pointer[directory.Configuration]
}

func (m *memberRenewal) Know(c *directory.Configuration) { m.known.Store(c) }

// ownNode returns the node on the member's host, which forwards its renewals. A member that has lost its data
// assumes the default ports.
func (m *memberRenewal) ownNode(host string) []*issuerv1.Neighbour {
	conf, name := m.known.Load(), m.Identity.Name.Name
	s, exists := conf.Server(name)
	switch {
	case len(conf.Servers()) == 0:
		s.Spec = &directoryv1.Server{Fqdn: host}
	case !exists || !conf.Forwards():
		return nil
	}
	return []*issuerv1.Neighbour{{Name: name, GossipAddress: directory.GossipAddress(s.Spec), SmtpAddress: directory.SMTPAddress(s.Spec)}}
}

// renewMember keeps the member's certificate fresh until stop is called.
func renewMember(ctx context.Context, c *member.Config, id *trust.Identity) (stop func()) {
	if id == nil {
		return func() {}
	}
	hosts := append(slices.Clone(c.Join), "https://"+c.ClientAddress)
	for _, peer := range c.Members {
		hosts = append(hosts, "https://"+peer)
	}
	m := &memberRenewal{}
	m.Know(new(directory.Configuration))
	m.Renewer = issuer.Renewer{Identity: id, Configuration: m.known.Load, Etcd: hosts, Logger: c.Logger.Named("issuer")}
	host, _, _ := net.SplitHostPort(c.ClientAddress)
	m.Forward = node.ForwardToIssuer(transport.Dial)
	m.Neighbours = func() []*issuerv1.Neighbour { return m.ownNode(host) }
	c.Renewal = m
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { _ = m.Run(ctx) }) // it ends only with ctx
	if _, err := os.Stat(filepath.Join(c.Dir, "member")); err != nil {
		awaitValid(ctx, id)
	}
	return func() { cancel(); running.Wait() }
}

// awaitValid gives the renewal some time. A member that has lost its data folder has only its first
// certificate, and the other members would turn it away if that has expired.
func awaitValid(ctx context.Context, id *trust.Identity) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for changed := id.Changed(); time.Now().After(id.NotAfter()) && ctx.Err() == nil; changed = id.Changed() {
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}
