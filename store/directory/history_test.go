package directory

import (
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func TestDifferences(t *testing.T) {
	connector := func(c *directoryv1.SMTPConnector) *Object {
		return &Object{Spec: &directoryv1.Object_SmtpConnector{SmtpConnector: c}}
	}
	before := connector(&directoryv1.SMTPConnector{SmartHosts: []string{"a", "b"}, EtrnNetworks: []string{"10.0.0.1", "2001:db8::/32"}})
	for want, after := range map[string]*directoryv1.SMTPConnector{
		"":                        {SmartHosts: []string{"a", "b"}, EtrnNetworks: []string{"2001:DB8::/32", "10.0.0.1/32"}},
		"smartHosts[c]":           {SmartHosts: []string{"c", "a", "b"}, EtrnNetworks: []string{"10.0.0.1", "2001:db8::/32"}},
		"the order of smartHosts": {SmartHosts: []string{"b", "a"}, EtrnNetworks: []string{"10.0.0.1", "2001:db8::/32"}},
	} {
		got := ""
		for _, d := range differences(before, connector(after)) {
			got += d.field
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// A history that is full stays bounded, and still objects to a file that has not seen its oldest change.
func TestFullHistory(t *testing.T) {
	filter := func(senders ...string) *Object {
		return &Object{Spec: &directoryv1.Object_MessageFilter{MessageFilter: &directoryv1.MessageFilter{Senders: senders}}}
	}
	h := History{&directoryv1.History{}}
	for i := range int64(2000) {
		h.Record(changeOf(filter(), filter(fmt.Sprint(i))), &directoryv1.Edit{Revision: i + 1, Who: "bruno", Time: "2026-01-01T00:00:00Z"})
	}
	if size := proto.Size(h.History); size > maxHistory*5/4 {
		t.Errorf("the history has %d bytes", size)
	}
	removal := changeOf(filter("0"), filter())
	if got := []int{len(h.Conflicts(removal, 0)), len(h.Conflicts(removal, 1999))}; !slices.Equal(got, []int{1, 0}) {
		t.Errorf("conflicts of an old and a recent file: %v", got)
	}
}
