package main

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/postroad/postroad/node/authority/issuer"
	"github.com/postroad/postroad/node/authority/member"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/store/directory"
)

// memberRenewal is a Renewer that knows the Servers from the member's own database.
type memberRenewal struct {
	issuer.Renewer
	known atomic.Pointer[directory.Configuration]
}

func (m *memberRenewal) Know(c *directory.Configuration) { m.known.Store(c) }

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
