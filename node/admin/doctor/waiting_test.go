package doctor

import (
	"testing"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func TestWaiting(t *testing.T) {
	m := &topologyv1.ShowResponse{
		Groups:     []*topologyv1.Group{{Name: "g", Servers: []*topologyv1.Server{{Name: "a"}, {Name: "b"}}}},
		Connectors: []*topologyv1.Connector{{Kind: "SMTPConnector", Name: "out"}},
	}
	queues := []*queuev1.Queue{
		{Node: "a", Destination: "b", Messages: 1, LastError: "connection refused"},
		{Node: "a", Destination: "example.org", Connector: "out", Messages: 10, LastError: "535 wrong password"},
		{Node: "b", Destination: "example.org", Connector: "out", Messages: 100, LastError: "535 wrong password"},
		{Node: "a", Destination: "example.net", Connector: "out", Messages: 1000, State: queuev1.State_STATE_ACTIVE},
	}
	for want, f := range map[int64]*doctorv1.Finding{
		1:    {Code: PortClosed, Result: Fail, Object: "Server/b", Nodes: []string{"a"}},
		110:  {Code: SmartHostLogin, Result: Fail, Object: "SMTPConnector/out"},
		100:  {Code: MailStalled, Result: Warn, Object: "queue example.org", Nodes: []string{"b"}},
		1000: {Code: MailStalled, Result: Fail, Object: "queue example.net", Nodes: []string{"a"}},
		11:   {Code: DiskFull, Result: Fail, Object: "/var", Nodes: []string{"a"}},
		0:    {Code: CertExpiring, Result: Warn, Object: "SMTPConnector/out"},
	} {
		if got := Waiting(f, nil, queues, m); got != want {
			t.Errorf("%s: %d messages, want %d", f.GetCode(), got, want)
		}
	}
}
