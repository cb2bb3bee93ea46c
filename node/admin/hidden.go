package admin

import (
	"context"
	"slices"
	"sync"

	"google.golang.org/grpc/credentials"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// ownFindings runs the checks of this node. No node can see by itself that its host is hidden, so a node
// that is examined alone asks the others. When all nodes are examined, their answers tell that anyway.
func (d *doctorService) ownFindings(ctx context.Context, self string, req *doctorv1.ExamineRequest) []*doctorv1.Finding {
	var own, ofOthers, ofSelf []*doctorv1.Finding
	var beside sync.WaitGroup
	if selects(req.GetChecks(), doctor.HostHidden) {
		beside.Go(func() { ofOthers = d.s.cfg.Examiner.HiddenHosts(ctx, d.s.callingNode(ctx)) })
		if !req.GetAllNodes() && !d.s.fromNode(ctx) {
			beside.Go(func() { ofSelf = d.askForWayBack(ctx, self) })
		}
	}
	own = d.s.cfg.Examiner.Examine(inOwnName(ctx), req.GetChecks())
	beside.Wait()
	return slices.Concat(own, ofOthers, ofSelf)
}

// askForWayBack has the nodes that hand mail to this one try its ports.
func (d *doctorService) askForWayBack(ctx context.Context, self string) (found []*doctorv1.Finding) {
	m := d.s.cfg.Node.Topology()
	others := make(map[string]string)
	for _, p := range d.s.peers.list() {
		if !doctor.HandsMailTo(m, p.Name, self) {
			others[p.Name] = ""
		}
	}
	codes := []string{doctor.HostHidden}
	answers, missing := allBut(patient(ctx, doctor.LongestLimit), d.s.peers, others,
		asking(doctorv1.NewDoctorServiceClient, doctorv1.DoctorServiceClient.Examine, &doctorv1.ExamineRequest{Checks: codes}))
	for name, a := range answers {
		found = append(found, doctor.SeenFrom(name, self, a.GetFindings())...)
	}
	for name, why := range missing {
		unknown := doctor.PerhapsHidden(self, "The node "+name+" could not be asked at "+why+".")
		found = append(found, doctor.Complete(codes, []doctor.Finding{unknown})...)
	}
	return found
}

// callingNode returns the name of the node that has made the call, or "" if the caller is no node.
func (s *Server) callingNode(ctx context.Context) string {
	t, ok := authInfo(ctx).(credentials.TLSInfo)
	if !ok || !s.fromNode(ctx) {
		return ""
	}
	holder, _ := s.cfg.Verify(t.State.PeerCertificates) // fromNode has accepted this chain
	return holder.Name
}
