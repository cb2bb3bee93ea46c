//go:build integration

package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Settings change on a live node, each within a second, and the session that was
// there before goes on through all of it.
func TestVirtualServerOfALiveNode(t *testing.T) {
	const soon = time.Second * slowdown
	c := startCluster(t)
	at := c.members["paris-1"].smtp
	kept, _ := dialSMTP(t, at)
	kept.say("EHLO kept.example")
	original := proto.CloneOf(c.object("VirtualServer", "paris-1-smtp").GetVirtualServer())

	fresh := func() (*talk, string) {
		k, greeting := dialSMTP(t, at)
		if strings.HasPrefix(greeting, "220") {
			k.say("EHLO new.example")
		}
		return k, greeting
	}
	greeted := func() string { _, g := fresh(); return g }
	rcpt := func(from, to string) func() string {
		return func() string {
			k, _ := fresh()
			if r := k.say("MAIL FROM:<" + from + ">"); !strings.HasPrefix(r, "250") {
				return r
			}
			return k.say("RCPT TO:<" + to + ">")
		}
	}
	for _, step := range []struct {
		name   string
		change func(*directoryv1.VirtualServer)
		probe  func() string
		want   string
	}{
		{"greeting", func(v *directoryv1.VirtualServer) { v.Greeting = "Changed" }, greeted, "220 paris-1.example.test Changed"},
		{"connection control", func(v *directoryv1.VirtualServer) {
			v.ConnectionControl = &directoryv1.ConnectionControl{Networks: []string{"127.0.0.0/8"}}
		}, greeted, "554 5.7.1"},
		{"paused", func(v *directoryv1.VirtualServer) { v.State = directoryv1.RunState_RUN_STATE_PAUSED }, greeted, "421 4.3.2"},
		{"authentication", func(v *directoryv1.VirtualServer) {
			v.Authentication = &directoryv1.ServerAuthentication{Required: true}
		}, rcpt("a@outside.example", "alice@example.test"), "530 5.7.0"},
		{"anti-spoofing", func(v *directoryv1.VirtualServer) {
			v.SenderPolicy = &directoryv1.SenderPolicy{RefuseOwnDomains: new(true)}
		}, rcpt("bob@example.test", "alice@example.test"), "550 5.7.1"},
		{"recipient filter", func(v *directoryv1.VirtualServer) {
			v.RecipientFilter = &directoryv1.RecipientFilter{Refused: []string{"alice@example.test"}}
		}, rcpt("a@outside.example", "alice@example.test"), "550 5.7.1"},
		{"relay", func(v *directoryv1.VirtualServer) {
			v.Relay = &directoryv1.RelayPolicy{Networks: []string{"127.0.0.0/8"}}
		}, rcpt("a@outside.example", "x@outside.example"), "250"},
		{"recipients", func(v *directoryv1.VirtualServer) { v.Limits = &directoryv1.InboundLimits{MaxConnections: 1} }, greeted, "421 4.7.0"},
		{"as before", func(*directoryv1.VirtualServer) {}, rcpt("a@outside.example", "x@outside.example"), "550 5.7.1"},
	} {
		v := proto.CloneOf(original)
		step.change(v)
		c.edit("paris-1-smtp", func(now *directoryv1.VirtualServer) { proto.Reset(now); proto.Merge(now, v) })
		eventually(t, soon, func() error {
			if got := step.probe(); !strings.HasPrefix(got, step.want) {
				return fmt.Errorf("%s: got %q, want %q", step.name, got, step.want)
			}
			return nil
		})
		if got := kept.say("NOOP"); !strings.HasPrefix(got, "250") {
			t.Fatalf("%s: the session from before was told %q", step.name, got)
		}
	}
	c.certificateOfItsOwn(kept)
	c.portTaken(kept)
	c.unresolvedHost()
	c.renewedIdentity()
}
