package bounces

import (
	"context"
	"fmt"
	"strings"
	"testing"

	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func relay(t *testing.T, stored []*directory.Object, connectorsOnly bool, connector string) []*directory.Object {
	t.Helper()
	objs, err := document.DecodeYAML(strings.NewReader(fmt.Sprintf(`{kind: Organization, name: example}
---
{kind: RoutingGroup, name: office}
---
{kind: Server, name: relay, spec: {routingGroup: office, fqdn: relay.example.com}}
---
{kind: VirtualServer, name: mx, spec: {server: relay, connectorsOnly: %t}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: office, smartHosts: [smtp.example.net], %s}}`, connectorsOnly, connector)), "test")
	if err == nil {
		objs, err = directory.Overlay(stored, objs)
	}
	if err != nil {
		t.Fatal(err)
	}
	return objs
}

func TestWarning(t *testing.T) {
	const all, inside = `addressSpaces: ["SMTP:*"]`, `addressSpaces: ["SMTP:example.com"]`
	silent := map[string]string{"relay2": "timeout"}
	for name, c := range map[string]struct {
		connectorsOnly    bool
		connector, queued string
		missing           map[string]string
		want              string
	}{
		"outside mail loses its route":     {true, inside, "SMTP:partner.example", nil, "bounces 1 queued message "},
		"inside mail keeps its route":      {true, inside, "SMTP:example.com over internet", nil, ""},
		"local mail needs no connector":    {true, inside, "local", nil, ""},
		"mail is sent by DNS instead":      {false, inside, "SMTP:partner.example", nil, ""},
		"a disabled connector keeps mail":  {true, all + ", disabled: true", "SMTP:partner.example", nil, ""},
		"a size limit below the message":   {true, all + ", restrictions: {maxMessageSize: 1MiB}", "SMTP:example.com", nil, "bounces 1 "},
		"a size limit above the message":   {true, all + ", restrictions: {maxMessageSize: 9MiB}", "SMTP:example.com", nil, ""},
		"a silent node may have such mail": {true, inside, "local", silent, "may bounce"},
		"a silent node loses no route":     {true, all, "SMTP:partner.example", silent, ""},
	} {
		t.Run(name, func(t *testing.T) {
			list := func(_ context.Context, req *queuev1.MessagesRequest) (*queuev1.MessagesResponse, error) {
				if req.GetPageToken() == "" {
					return &queuev1.MessagesResponse{NextPageToken: "next", Missing: c.missing}, nil
				}
				m := &queuev1.Message{Node: "relay", QueueId: "1", Sender: "ada@example.com", Destination: c.queued, Size: 2 << 20}
				return &queuev1.MessagesResponse{Messages: []*queuev1.Message{m, m}}, nil
			}
			before := relay(t, nil, false, all)
			got, err := Warning(t.Context(), before, relay(t, before, c.connectorsOnly, c.connector), list)
			if err != nil || !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
				t.Errorf("got %q and the error %v, want %q", got, err, c.want)
			}
		})
	}
}
