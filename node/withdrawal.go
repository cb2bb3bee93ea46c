package node

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/admin"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/examine"
	"github.com/postroad/postroad/node/authority/trust"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	"github.com/postroad/postroad/store/etcd"
	"github.com/postroad/postroad/store/etcd/protocol"
	"github.com/postroad/postroad/store/spool"
)

// sendWithin is how long mail from an earlier run waits for etcd's first answer. The node may have been
// removed while it was off, and others may have sent that mail. It cannot tell that from being cut off.
const sendWithin = 10 * time.Second

// maySend returns the function that a connection calls before it sends mail. That function fails if
// the node's certificate is withdrawn.
func (n *Node) maySend(s *spool.Spool) func(context.Context) error {
	until := time.Now().Add(sendWithin)
	if waiting, counted := s.Count(); counted && waiting == 0 {
		until = time.Now()
	}
	return func(ctx context.Context) error {
		if left := time.Until(until); left > 0 {
			pace.Doze(ctx, left, n.record.Answered())
		}
		return errors.Join(n.identity.OwnWithdrawal(), ctx.Err())
	}
}

// recheck returns etcd's refusal of the node's present certificate, or nil. It opens a new
// connection, because an older one may have shown an earlier certificate. It takes only the word of
// a member that has shown a certificate itself.
func (n *Node) recheck(ctx context.Context) error {
	unauthenticated := func(url string) bool { return !strings.HasPrefix(url, "https://") }
	to := etcd.Config{Dial: n.forwarder.DialEtcd, Organization: n.cfg.Organization}
	to.Endpoints = slices.DeleteFunc(slices.Clone(n.cfg.etcdEndpoints()), unauthenticated)
	n.etcdTLS(&to)
	d, err := etcd.Open(ctx, to)
	if err != nil {
		return nil
	}
	defer d.Close()
	_, err = d.TrustRecord(ctx)
	if refusal, refused := errors.AsType[protocol.RefusedError](err); refused {
		return refusal
	}
	return nil
}

func (n *Node) revokedAt(chain []*x509.Certificate) (at time.Time, revoked bool) {
	if why, ok := errors.AsType[*trust.WithdrawnError](n.identity.Withdrawn(chain)); ok {
		return why.Withdrawal.At, true
	}
	return at, false
}

func (n *Node) noteRevoked(own *x509.Certificate, at time.Time) {
	if err := n.identity.NoteWithdrawn(own, at); err != nil {
		n.log.Error("trust_record_unsaved", zap.Error(err))
	}
}

// watchWithdrawal fails, and so stops the node, as soon as its certificate is withdrawn.
func (n *Node) watchWithdrawal(ctx context.Context) error {
	for {
		changed := n.identity.Changed()
		if err := n.identity.OwnWithdrawal(); err != nil {
			n.noteWithdrawn(err)
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}

// noteWithdrawn makes /readyz refuse, and returns its text, which says why and what to do.
func (n *Node) noteWithdrawn(why error) (notice string) {
	notice = fmt.Sprintf("this node accepts and sends no mail, because its certificate is withdrawn (%v); %s", why, trust.WithdrawnCure(n.cfg.Data))
	n.withdrawn.Store(&notice)
	return notice
}

// standBy is all that a withdrawn node does. Nothing that moves mail runs, and the spool is closed,
// so that its mail can be exported. The node says why at /readyz and on its admin socket, and
// starts again when it gets a new certificate.
func (n *Node) standBy(ctx context.Context, why error) error {
	notice := n.noteWithdrawn(why)
	n.log.Error("identity_withdrawn", zap.Error(why), zap.String("cure", trust.WithdrawnCure(n.cfg.Data)))
	if n.deps.ReleasePorts != nil {
		n.deps.ReleasePorts()
	}
	p := newParts(n.log)
	if _, err := newObservatory(n, p); err != nil {
		return n.end(p, err)
	}
	p.run("certificates", n.awaitCertificate)
	if n.cfg.AdminSocket != "" {
		p.run("admin API", func(ctx context.Context) error {
			return admin.ServeWithdrawn(ctx, n.cfg.AdminSocket, notice, n.examineWithdrawn)
		})
	}
	n.deps.Manager.Ready("FAIL " + notice) // otherwise `systemctl start` would wait for a new certificate
	select {
	case <-ctx.Done():
		return n.end(p, nil)
	case err := <-p.failed:
		return n.end(p, err)
	}
}

// awaitCertificate restarts the node when its files hold a certificate that is not withdrawn.
func (n *Node) awaitCertificate(ctx context.Context) error {
	for n.identity.OwnWithdrawal() != nil {
		if !pace.Sleep(ctx, pace.Aligned(lookAtIdentity)) {
			return nil
		}
		_, _ = n.identity.Reload() // doctor reports files that cannot be used
	}
	n.log.Info("identity_renewed", zap.Time("valid_until", n.identity.NotAfter()))
	if n.deps.Restart == nil {
		return errors.New("the node has a new certificate; start it again")
	}
	return n.deps.Restart(false)
}

// examineWithdrawn runs the checks that need only the files of the host.
func (n *Node) examineWithdrawn(ctx context.Context, checks []string) *doctorv1.ExamineResponse {
	resp := &doctorv1.ExamineResponse{BeganUnixMs: time.Now().UnixMilli(), Node: n.cfg.Name, Examined: []string{n.cfg.Name}}
	h := n.cfg.host()
	h.Record = n.record
	if len(checks) > 0 {
		checks = append(slices.Clone(checks), doctor.CertWithdrawn) // it is why no other check can pass
	}
	resp.Findings = doctor.Fold(examine.Run(ctx, n.cfg.Name, h.Exams(nil), examine.Only(checks)))
	resp.EndedUnixMs = time.Now().UnixMilli()
	return resp
}
