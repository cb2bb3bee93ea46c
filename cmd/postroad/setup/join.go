package setup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/cluster/issuer"
	"github.com/postroad/postroad/node/cluster/member"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
)

// Join makes this host the Server that a token is for. A host that has joined needs no token, and
// then only starts. A new token for the same Server gives the host a member of etcd, lets a
// member that has lost its data join again, or gives a renamed host its new name.
func Join(ctx context.Context, h *Host, token string) error {
	release, err := h.open()
	if err != nil {
		return err
	}
	defer release()
	p, err := h.readProgress()
	switch {
	case err != nil:
		return err
	case p.Init != nil && !p.Done:
		return fmt.Errorf("'postroad init' has not finished on this host; run it again. %s", h.anew())
	case p.Recovering:
		return h.unfinishedRecovery()
	case token == "" && p.Server == "":
		return errors.New("a token is required; 'postroadctl node add NAME --group GROUP' prints one")
	}
	h.useOwnName(p)
	redeemed := false
	var own *issuerv1.Token // a token of this host's own node, which has yet to be started
	if token != "" {
		t, err := issuer.ParseToken(token)
		if err != nil {
			return err
		}
		if redeemed = p.Token != tokenSum(t); redeemed && h.Foreground && t.GetIssuer() == p.Server && h.suits(p, t) == nil {
			own = t
		} else if redeemed {
			if err := h.redeem(ctx, &p, t); err != nil {
				return err
			}
		}
	}
	if p.Done && !redeemed {
		if err := h.checkRemains(p); err != nil {
			return err
		}
	}
	return h.run(ctx, func(ctx context.Context, s services) error {
		if p.Done && !redeemed {
			return h.resume(ctx, s)
		}
		if err := h.startJoined(ctx, s, &p, own); err != nil {
			return err
		}
		if err := h.awaitNode(ctx, s); err != nil {
			return err
		}
		h.say("Started the node %s.", p.Server)
		if err := h.awaitMember(ctx, s, p); err != nil {
			return err
		}
		p.Done = true
		if err := h.writeProgress(p); err != nil {
			return err
		}
		h.showConsole(ctx, "", "NAME")
		h.doctor(ctx, "--one")
		return nil
	})
}

// startJoined starts the services. A token that the host's own node has issued is redeemed in between.
func (h *Host) startJoined(ctx context.Context, s services, p *progress, own *issuerv1.Token) error {
	if own == nil {
		// A host that has its data starts whatever the other members do.
		needsOthers := !p.Done || exists(h.etc("etcd.env")) && !member.HasData(h.etcdData())
		if err := h.startAll(ctx, s); err != nil || !needsOthers {
			return err
		}
		return h.checkEtcd(ctx, *p)
	}
	if err := h.makeFolders(own.GetMember()); err != nil {
		return err
	}
	if err := s.start(ctx, nodeService); err != nil {
		return err
	}
	if err := h.awaitNode(ctx, s); err != nil {
		return err
	}
	if err := h.redeem(ctx, p, own); err != nil || !exists(h.etc("etcd.env")) {
		return err
	}
	return s.start(ctx, etcdService)
}

func tokenSum(t *issuerv1.Token) string {
	sum := sha256.Sum256(t.GetSecret())
	return hex.EncodeToString(sum[:])
}

// redeem checks the host, exchanges the token for certificates, and writes the host's files.
func (h *Host) redeem(ctx context.Context, p *progress, t *issuerv1.Token) error {
	if err := h.suits(*p, t); err != nil {
		return fmt.Errorf("%w\nThe token was not used", err)
	}
	if err := errors.Join(h.makeFolders(t.GetMember()), h.writeProgress(*p)); err != nil {
		return err
	}
	j, err := issuer.Join(ctx, t, h.place(t.GetMember()))
	if err != nil {
		return explainLoopback(err, t.GetAddress())
	}
	if err := errors.Join(h.handOverCertificates(t.GetMember()), h.checkWithdrawn()); err != nil {
		return err
	}
	if m := j.GetMember(); m != nil {
		if err := h.writeEtcdFlags("--name", j.GetServer(), "--client", m.GetClientAddress(), "--peer", m.GetPeerAddress()); err != nil {
			return err
		}
		if err := h.readdress(ctx, m); err != nil {
			return err
		}
		if err := h.joinAt(j.GetEtcdEndpoints()); err != nil {
			return err
		}
	}
	if err := h.writeNodeConfig(j.GetOrganization(), j.GetServer(), j.GetEtcdEndpoints()); err != nil {
		return err
	}
	if !p.Done {
		if err := h.renewEndpoints(ctx, j.GetEtcdEndpoints()); err != nil {
			return err
		}
	}
	h.say("Joined the organisation %s as %s (%s), and wrote this host's files in %s.", j.GetOrganization(), j.GetServer(), j.GetFqdn(), h.etc())
	p.Organization, p.Server, p.Token = j.GetOrganization(), j.GetServer(), tokenSum(t)
	return h.writeProgress(*p)
}

// suits says why this host cannot become what the token is for.
func (h *Host) suits(p progress, t *issuerv1.Token) error {
	var ports []string
	if t.GetMember() && !exists(h.etc("etcd.env")) {
		ports = memberPorts()
	}
	switch {
	case p.Server == "":
		return checkPorts(append(nodePorts(), ports...))
	case !strings.EqualFold(t.GetServer(), p.Server) || !h.trusts(t.GetRootHash()):
		return fmt.Errorf("this host is already the server %s of the organisation %s, and the token is for another server or organisation. %s",
			p.Server, p.Organization, h.anew())
	}
	return errors.Join(h.checkWithdrawn(), checkPorts(ports))
}

// trusts reports whether the node of this host knows the CA with that hash.
func (h *Host) trusts(root []byte) bool {
	id, err := h.nodeIdentity()
	return err == nil && slices.ContainsFunc(id.Roots(), func(c *x509.Certificate) bool {
		sum := sha256.Sum256(c.RawSubjectPublicKeyInfo)
		return bytes.Equal(sum[:], root)
	})
}

// awaitMember waits until this host's member of etcd, if it has one, votes.
func (h *Host) awaitMember(ctx context.Context, s services, p progress) error {
	if !exists(h.etc("etcd.env")) {
		return nil
	}
	d, err := h.openEtcd(ctx, p)
	if err != nil {
		return err
	}
	defer d.Close()
	err = await(ctx, func(ctx context.Context) error {
		if !votes(d.Members(ctx), p.Server) {
			return errors.New("this host's member has not joined etcd")
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("%w; the members must resolve each other's names and reach each other on ports %s and %s, and the member's log is %s",
			err, portEtcd, portEtcdPeers, s.log(etcdService))
	}
	h.say("This host's member has joined etcd.")
	return nil
}
