package console

import (
	"fmt"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/authority/trust"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// waitingOn is a node that stores some messages, in retrying queues of the given lengths.
func waitingOn(stored int64, lengths ...int64) (*fake, *queuev1.ListResponse) {
	const node = "site-00-1"
	m := &queuev1.ListResponse{Stored: map[string]int64{node: stored}, Entries: map[string]int64{}}
	for i, n := range lengths {
		m.Queues = append(m.Queues, &queuev1.Queue{Node: node, Id: fmt.Sprint(i), Messages: n, State: queuev1.State_STATE_RETRY})
		m.Entries[node] += n
	}
	return healthyFake(3).set(queuev1.QueueService_List_FullMethodName, m).
		set(nodev1.NodeService_Nodes_FullMethodName, &nodev1.NodesResponse{Nodes: []*nodev1.StatusResponse{{Name: node, Queued: stored}}}), m
}

func TestAMessageForSeveralDestinationsCountsOnce(t *testing.T) {
	f, m := waitingOn(8, 8, 3)
	m.Queues = append(m.Queues, &queuev1.Queue{Node: "site-00-1", Kind: verify.FolderKind + "pickup folder", Messages: 2})
	r := newRig(t, f)
	for _, page := range []string{"/", "/nodes", "/queues"} {
		r.await(trust.RoleViewer, page, "<b>8</b>").lacks("<b>11</b>", "<b>10</b>")
	}
	r.await(trust.RoleViewer, "/", "and 8 messages are deferred.", "2 files wait to be picked up")
	r.await(trust.RoleViewer, "/queues", "11 deliveries", "2 files to pick up")
}

func TestSixtyMessagesForFiftyDomains(t *testing.T) {
	lengths := make([]int64, 50)
	for i := range lengths {
		lengths[i] = 60
	}
	f, _ := waitingOn(60, lengths...)
	newRig(t, f).await(trust.RoleViewer, "/", "<b>60</b>", "and 60 messages are deferred.").lacks("3,000")
}

func TestACountThatIsNotKnownSaysSo(t *testing.T) {
	f, m := waitingOn(10, 4, 4, 6)
	m.Queues[2].State = queuev1.State_STATE_ACTIVE
	newRig(t, f).await(trust.RoleViewer, "/", "<b>10</b>", "and up to 8 messages are deferred.")
}

func TestNodesShowTheCertificateOfAListener(t *testing.T) {
	in := func(days int) int64 { return time.Now().Add(time.Duration(days*24+1) * time.Hour).UnixMilli() }
	// Doctor does not warn of a certificate that lives for only six days while it has three left.
	for begins, want := range map[int64]string{in(-87): `warning">3 days left (mx)`, in(-3): `"">3 days left (mx)`} {
		r := newRig(t, healthyFake(3).set(nodev1.NodeService_Nodes_FullMethodName, &nodev1.NodesResponse{Nodes: []*nodev1.StatusResponse{{Name: "site-00-1",
			Certificates:       []*nodev1.CertificateInUse{{Use: "node", ExpiresUnixMs: in(396)}},
			PublicCertificates: []*nodev1.CertificateInUse{{Use: "VirtualServer/mx", BeginsUnixMs: begins, ExpiresUnixMs: in(3)}}}}}))
		r.await(trust.RoleViewer, "/nodes", want).lacks("396 days")
		r.await(trust.RoleViewer, "/nodes/site-00-1", "VirtualServer/mx", "396 days left")
	}
}

func TestTheHeadlineSaysWhatHasFailed(t *testing.T) {
	const lost = "etcd has lost its quorum, which stops configuration changes but not mail."
	etcd := &doctorv1.Finding{Code: doctor.EtcdDown, Result: doctor.Fail, Text: "The node reaches no majority of etcd."}
	disk := &doctorv1.Finding{Code: doctor.DiskFull, Result: doctor.Fail, Text: "The disk of /var/lib/postroad is full. The node refuses mail."}
	for want, found := range map[string][]*doctorv1.Finding{
		lost: {etcd},
		"The disk of /var/lib/postroad is full, and " + lost: {disk, etcd},
		"The disk of /var/lib/postroad is full.":             {disk},
	} {
		f := healthyFake(3).set(doctorv1.DoctorService_Examine_FullMethodName, &doctorv1.ExamineResponse{Findings: found})
		newRig(t, f).await(trust.RoleViewer, "/", "<h1>"+want+"</h1>")
	}
}

func TestLimitsOfProviders(t *testing.T) {
	f, m := waitingOn(0)
	m.Accounts = []*queuev1.ProviderAccount{{Node: "site-00-1", Name: hostile, Connections: &queuev1.Allowance{Limit: 3, Used: 3},
		MessagesPerDay: &queuev1.Allowance{Used: 1200}, RecipientsPerDay: &queuev1.Allowance{Limit: 10_000, Used: 8000}}}
	newRig(t, f).await(trust.RoleViewer, "/queues", "1,200, no limit", `warning">8,000 of 10,000`, `:">3 of 3`).isInert()
}
