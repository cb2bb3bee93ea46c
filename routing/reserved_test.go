package routing

import (
	"fmt"
	"strings"
	"testing"
)

// reservedMap has one server with n connectors for SMTP:*. Connector i is for the sender i+1.
func reservedMap(n int) Topology {
	self := guid("self")
	top := Topology{Self: self, Groups: []Group{{guid("g"), "g"}}, Servers: []Server{{GUID: self, Name: "self", Group: guid("g"), Up: true}}}
	for i := range n {
		name := fmt.Sprint("c", i)
		top.Connectors = append(top.Connectors, Connector{
			GUID: guid(name), Name: name, Kind: SMTPConnector, Group: guid("g"), MaxSize: 100,
			AddressSpaces: []AddressSpace{{"SMTP", "*", 1}}, Bridgeheads: []Bridgehead{{Server: self, Up: true}},
			Senders: []Reservation{{Sender: SenderID(i + 1), Name: name}},
		})
	}
	return top
}

func TestReservedAndDirect(t *testing.T) {
	top := reservedMap(1)
	for _, c := range []struct {
		direct bool
		m      Message
		want   Kind
	}{
		{true, Message{Sender: NewSenderSet(1)}, Outbound},
		{true, Message{}, Direct},
		{true, Message{Sender: NewSenderSet(1), SizeBound: 200}, NoRoute},
		{false, Message{}, NoRoute},
		{false, Message{Sender: NewSenderSet(NullSender)}, NoRoute},
	} {
		top.Direct = c.direct
		if d := Build(top).ToAddress("SMTP", "far.test", &c.m); d.Kind != c.want || c.want == NoRoute && d.Forbidden == d.TooLarge {
			t.Errorf("direct %v, %+v: %+v, want %s", c.direct, c.m, d, c.want)
		}
	}
}

func TestManyReservedConnectors(t *testing.T) {
	table := Build(reservedMap(500))
	m := &Message{Sender: NewSenderSet(400)}
	var d Decision
	if n := testing.AllocsPerRun(10, func() { d = table.ToAddress("SMTP", "far.test", m) }); n > 0 || d.Connector != guid("c399") {
		t.Errorf("%v allocations for %+v", n, d)
	}
	if x := table.ExplainAddress("SMTP", "far.test", m); len(x.Candidates) != 1 || !strings.HasSuffix(x.Reasons[0], "c3, and 495 more") {
		t.Errorf("%+v", x)
	}
}

func BenchmarkReserved(b *testing.B) {
	for _, n := range []int{1, 500, 5000} {
		table := Build(reservedMap(n))
		m := &Message{Sender: NewSenderSet(1)}
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				table.ToAddress("SMTP", "far.test", m)
			}
		})
	}
}

func TestMailThatItsReservedConnectorBars(t *testing.T) {
	large := Message{Sender: NewSenderSet(1), SizeBound: 200}
	small := Message{Sender: NewSenderSet(1)}
	for name, c := range map[string]struct {
		change func(*Topology, *Connector)
		m      Message
		want   string // the connector; "": the message has no route
	}{
		"too large": {func(*Topology, *Connector) {}, large, ""},
		"priority":  {func(_ *Topology, c *Connector) { c.Priorities = AllowHigh }, small, ""},
		"direct delivery": {func(top *Topology, c *Connector) {
			top.Direct = true
			top.Connectors = top.Connectors[:1]
			c.AddressSpaces[0].Pattern = "far.test"
		}, large, ""},
		"fallback":         {func(_ *Topology, c *Connector) { c.Fallback = true }, large, "c1"},
		"exempted sender":  {func(_ *Topology, c *Connector) { c.Reject = []SenderID{1} }, large, "c1"},
		"second connector": {func(top *Topology, c *Connector) { top.Connectors[1].Senders = c.Senders }, large, "c1"},
	} {
		top := reservedMap(2)
		top.Connectors[1].Senders = nil
		top.Connectors[1].MaxSize = 0
		c.change(&top, &top.Connectors[0])
		d := Build(top).ToAddress("SMTP", "far.test", &c.m)
		if c.want == "" && (d.Kind != NoRoute || d.TooLarge != (c.m.SizeBound > 0)) || c.want != "" && d.Connector != guid(c.want) {
			t.Errorf("%s: %+v, want %q", name, d, c.want)
		}
	}
}
