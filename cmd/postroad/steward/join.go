package steward

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/authority/member"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trustsync"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd"
)

// newServer derives the GUID from the names. A volume that returns after its pod was removed is then still
// the same server to its keepers, and learns from them which of its mail they have sent.
func (s *steward) newServer(organization string) *directoryv1.Object {
	name := trust.Name{Organization: organization, Role: trust.RoleServer, Name: s.pod(s.self)}
	return &directoryv1.Object{
		Metadata: &directoryv1.Metadata{Kind: directory.KindServer, Name: name.Name, Guid: uuid.NewSHA1(uuid.NameSpaceURL, []byte(name.String())).String()},
		Spec:     &directoryv1.Object_Server{Server: &directoryv1.Server{RoutingGroup: routingGroup, Fqdn: s.host(s.self), SignIn: true}},
	}
}

// findServer returns nil if the pod has no Server.
func (s *steward) findServer(ctx context.Context, d *etcd.Directory, ordinal int) (*directoryv1.Object, error) {
	o, err := d.Get(ctx, directory.KindServer, s.pod(ordinal))
	if errors.Is(err, directory.ErrNotFound) {
		return nil, nil
	}
	return o, err
}

// join creates the pod's Server, or calls off a removal that has begun. Any other change of an administrator stays.
func (s *steward) join(ctx context.Context, d *etcd.Directory, stored *directoryv1.Object) error {
	next := s.newServer(s.charter.organization)
	if stored != nil {
		next = proto.CloneOf(stored)
		spec := next.GetServer()
		spec.Fqdn = s.host(s.self) // a backup may come from another namespace
		if directory.Leaves(spec) {
			spec.Drain = directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED
			spec.DrainNote = nil
		}
	}
	if !proto.Equal(next, stored) {
		s.say("Joining the organisation %s as %s.", s.charter.organization, s.pod(s.self))
		author := directory.Author{Who: administrator, Command: "postroad steward", Reason: "the StatefulSet has this pod"}
		if _, _, _, err := d.Apply(context.WithValue(ctx, directory.AuthorKey{}, author), []*directoryv1.Object{next}, false); err != nil {
			return err
		}
	}
	s.hasServer = true
	s.emptied = false
	return s.replaceWithdrawn(ctx, d)
}

// replaceWithdrawn makes new keys if the removal of this pod has overlapped with its return. Keys that an
// administrator has withdrawn for another reason stay, until the pod is deleted.
func (s *steward) replaceWithdrawn(ctx context.Context, d *etcd.Directory) error {
	record, err := trustsync.Read(ctx, d)
	if err != nil {
		return err
	}
	knowing := s.admin.With(record)
	for _, h := range s.holders() {
		cert := h.certificate()
		if cert == nil {
			continue
		}
		gone, withdrawn := errors.AsType[*trust.WithdrawnError](knowing.Withdrawn([]*x509.Certificate{cert}))
		if !withdrawn || gone.Withdrawal.Reason != directory.ReasonLeaving {
			continue
		}
		if err := h.rekey(s.charter.ca, time.Now()); err != nil {
			return err
		}
	}
	return nil
}

// noteVote tells the roster when the pod's member has got its vote.
func (s *steward) noteVote(ctx context.Context, d *etcd.Directory) error {
	if v := s.charter.Seats[s.self].Vote; v == "" || v == voting {
		return nil
	}
	if !member.HasData(memberFolder) || !votes(d.Members(ctx), s.pod(s.self)) {
		return errors.New("the pod's member has not joined etcd yet, which accepts a new member only while all others answer")
	}
	return s.update(ctx, func(r *roster) { r.setVote(s.self, voting) })
}

// votes reports whether a member answers and has its vote.
func votes(members []*directoryv1.Member, name string) bool {
	return slices.ContainsFunc(members, func(m *directoryv1.Member) bool {
		return m.GetName() == name && m.GetRole() != "" && m.GetRole() != "learner"
	})
}

func dialNode(address string, admin *trust.Identity) (*grpc.ClientConn, error) {
	options := append(client.Signing(admin, ""), grpc.WithNoProxy(), grpc.WithTransportCredentials(credentials.NewTLS(admin.ClientTLS(""))))
	return grpc.NewClient("passthrough:///"+address, options...)
}

// heardWithin is how long after a node's start its keepers may take to tell it of a lost volume.
const heardWithin = time.Minute

// acceptLoss does what `postroadctl node replace` does, once the keepers have taken over the mail of a lost volume.
// Mail for which they cannot account is reported. A spool that was rolled back is left to an administrator.
func (s *steward) acceptLoss(ctx context.Context) error {
	if s.lossKnown {
		return nil
	}
	conn, err := dialNode(s.adminAddress(s.self), s.admin)
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	nodes := nodev1.NewNodeServiceClient(conn)
	m, _ := nodes.Nodes(ctx, &nodev1.NodesRequest{}) // doctor reports a node that does not answer
	n := verify.Named(m.GetNodes(), s.pod(s.self))
	before := s.alarm
	s.alarm = ""
	if n == nil || verify.Recovering(m, n.GetName(), time.Now()) != "" {
		return nil
	}
	if n.GetMailLost() == "" || slices.ContainsFunc(n.GetLostSpools(), (*nodev1.LostSpool).GetRolledBack) {
		s.lossKnown = len(m.GetMissing()) == 0 && time.Since(time.UnixMilli(n.GetStartedUnixMs())) > heardWithin
		return nil
	}
	if s.alarm = n.GetMailLost(); s.alarm != before { // a keeper learns what is due only a moment after the node has connected
		return nil
	}
	if err := s.reportLoss(ctx, verify.LossOf(n.GetLostSpools())); err != nil {
		return err
	}
	_, err = nodes.AcceptLoss(ctx, &nodev1.AcceptLossRequest{Node: n.GetName(), By: administrator})
	return err
}

func (s *steward) reportLoss(ctx context.Context, l verify.Loss) error {
	s.say("The pod has a new volume. Other pods have taken over %s of the old one.", syntax.Count(l.TakenOver, "message"))
	if l.Unaccounted == 0 {
		return nil
	}
	text := fmt.Sprintf("The pod %s has lost its volume, on which %s waited at %s. Other pods have taken over %d. The rest was either delivered "+
		"in the volume's last seconds, or had no second copy and is lost.",
		s.pod(s.self), syntax.Count(l.Waited, "message"), l.Heard.Format(time.RFC3339), l.TakenOver)
	return s.update(ctx, func(r *roster) { r.noteLoss(text, time.Now()) })
}
