package directory_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

const wan = "{kind: VirtualServer, name: wan, spec: {server: oslo-1, bindings: ['127.0.0.1:2555'], connectorsOnly: true}}\n---\n"

// The written form names the virtual server with its server; the schema keeps the server
// by itself, for nodes that know nothing else.
func TestBridgeheadsWritten(t *testing.T) {
	for name, kind := range map[string]string{
		"smtp":    "kind: SMTPConnector\nname: x\nspec:\n  routingGroup: oslo\n  localBridgeheads:\n",
		"group":   "kind: RoutingGroupConnector\nname: x\nspec:\n  sourceGroup: oslo\n  localBridgeheads:\n",
		"foreign": "kind: ForeignConnector\nname: x\nspec:\n  routingGroup: oslo\n  localBridgeheads:\n",
	} {
		text := kind + "  - oslo-1/wan\n  - oslo-2\n  - oslo-3/out\n"
		objs, err := document.DecodeYAML(strings.NewReader(text), "t")
		if err != nil {
			t.Fatal(err)
		}
		local, by := directory.BridgeheadFields(objs[0])
		if strings.Join(*local, " ") != "oslo-1 oslo-2 oslo-3" || len(*by) != 2 {
			t.Fatalf("%s: %v, %v", name, *local, *by)
		}
		if b := (*by)[1]; b.GetServer() != "oslo-3" || b.GetVirtualServer() != "out" {
			t.Errorf("%s: the second is %v", name, b)
		}
		var back bytes.Buffer
		if err := document.EncodeYAML(&back, objs); err != nil || back.String() != text {
			t.Errorf("%s: %v\n%s", name, err, back.String())
		}
	}
}

// What the written form cannot say with a slash it says in full.
func TestBridgeheadsWrittenInFull(t *testing.T) {
	for name, spec := range map[string]*directoryv1.SMTPConnector{
		"no bridgehead": {BridgeheadVirtualServers: []*directoryv1.BridgeheadVirtualServer{{Server: "a", VirtualServer: "b"}}},
		"two of one": {LocalBridgeheads: []string{"a"}, BridgeheadVirtualServers: []*directoryv1.BridgeheadVirtualServer{
			{Server: "a", VirtualServer: "b"}, {Server: "a", VirtualServer: "c"}}},
		"another order": {LocalBridgeheads: []string{"a", "b"}, BridgeheadVirtualServers: []*directoryv1.BridgeheadVirtualServer{
			{Server: "b", VirtualServer: "c"}, {Server: "a", VirtualServer: "c"}}},
	} {
		o := &directoryv1.Object{Metadata: &directoryv1.Metadata{Kind: directory.KindSMTPConnector, Name: "x"}, Spec: &directoryv1.Object_SmtpConnector{SmtpConnector: spec}}
		var text bytes.Buffer
		if err := document.EncodeYAML(&text, []*directoryv1.Object{o}); err != nil {
			t.Fatal(err)
		}
		back, err := document.DecodeYAML(&text, "t")
		if err != nil || !proto.Equal(back[0], o) {
			t.Errorf("%s: %v, %v", name, back, err)
		}
	}
}

func TestBridgeheadVirtualServers(t *testing.T) {
	const (
		smtp    = "{kind: SMTPConnector, name: x, spec: {routingGroup: oslo, addressSpaces: ['*'], "
		rgc     = "{kind: RoutingGroupConnector, name: oslo-paris, spec: {sourceGroup: oslo, targetGroup: paris, "
		foreign = "{kind: ForeignConnector, name: x, spec: {routingGroup: oslo, addressSpaces: ['X400:*'], dropDirectory: /drop, "
	)
	for name, c := range map[string]struct{ add, want string }{
		"smtp":              {wan + smtp + "localBridgeheads: [oslo-1/wan]}}", ""},
		"group":             {wan + rgc + "localBridgeheads: [oslo-1/wan]}}", ""},
		"foreign":           {wan + foreign + "localBridgeheads: [oslo-1/wan]}}", ""},
		"does not exist":    {smtp + "localBridgeheads: [oslo-1/wan]}}", "SMTPConnector/x: localBridgeheads[0]: VirtualServer/wan does not exist; create it or correct the name"},
		"of a group's":      {rgc + "localBridgeheads: [oslo-1/wan]}}", "RoutingGroupConnector/oslo-paris: localBridgeheads[0]: VirtualServer/wan does not exist"},
		"of a foreign":      {foreign + "localBridgeheads: [oslo-1/wan]}}", "ForeignConnector/x: localBridgeheads[0]: VirtualServer/wan does not exist"},
		"of another server": {smtp + "localBridgeheads: [oslo-1/paris-1-smtp]}}", "localBridgeheads[0]: VirtualServer/paris-1-smtp is one of Server/paris-1, must be one of Server/oslo-1; name a virtual server of that server"},
		"no such server":    {wan + smtp + "localBridgeheads: [nowhere/wan]}}", "localBridgeheads[0]: Server/nowhere does not exist"},
		"no bridgehead":     {wan + smtp + "bridgeheadVirtualServers: [{server: oslo-1, virtualServer: wan}]}}", "bridgeheadVirtualServers[0]: Server/oslo-1 is no local bridgehead of the connector; write oslo-1/wan into localBridgeheads"},
		"two of one":        {wan + smtp + "localBridgeheads: [oslo-1/wan], bridgeheadVirtualServers: [{server: oslo-1, virtualServer: oslo-1-smtp}]}}", "must send over a connector as one; remove one of them"},
		"no name":           {smtp + "localBridgeheads: [oslo-1], bridgeheadVirtualServers: [{server: oslo-1}]}}", "localBridgeheads[0]: is missing; write the name of a VirtualServer"},
	} {
		t.Run(name, func(t *testing.T) {
			var got []string
			for _, p := range directory.Validate(withDocuments(t, c.add)) {
				got = append(got, p.Error())
			}
			switch {
			case c.want == "" && got != nil:
				t.Errorf("got %q, want nothing against it", got)
			case c.want != "" && !strings.Contains(strings.Join(got, "\n"), c.want):
				t.Errorf("got %q\nwant one with %q", got, c.want)
			}
		})
	}
}

func TestAPasswordWithoutASmartHostIsWarnedOf(t *testing.T) {
	const connector = "{kind: SMTPConnector, name: x, spec: {routingGroup: oslo, tls: verified, credentials: {user: u, passwordFile: /pw}, REST}}"
	for rest, want := range map[string]bool{
		"addressSpaces: ['*']":                           true,
		"addressSpaces: ['*'], smartHosts: [mx.example]": false,
		"addressSpaces: [partner.example]":               false,
	} {
		warnings := directory.Warnings(withDocuments(t, strings.Replace(connector, "REST", rest, 1)))
		if got := strings.Contains(fmt.Sprint(warnings), "SMTPConnector/x: credentials: "); got != want {
			t.Errorf("%s: %v", rest, warnings)
		}
	}
}

// Settings are used where a connector names their virtual server.
func TestWarningsOfSenders(t *testing.T) {
	const own = "{kind: VirtualServer, name: wan, spec: {server: oslo-1, bindings: ['127.0.0.1:2555'], outbound: {port: 26}, retry: {first: 2m}SMART}}\n---\n"
	const connector = "{kind: SMTPConnector, name: x, spec: {routingGroup: oslo, addressSpaces: ['*.example'], localBridgeheads: [HEAD]HOSTS}}"
	for name, c := range map[string]struct {
		head, smart, hosts string
		want               []string // the beginnings
	}{
		"nobody names it":      {"oslo-1", "", "", []string{"outbound: is not used", "retry: is not used"}},
		"a connector names it": {"oslo-1/wan", "", "", nil},
		"for its smart host":   {"oslo-1/wan", ", smartHost: relay.example", "", nil},
		"with smart hosts":     {"oslo-1/wan", ", smartHost: relay.example", ", smartHosts: [mx.example]", []string{"smartHost: is not used: the connectors that name this virtual server have smart hosts"}},
	} {
		text := strings.NewReplacer("SMART", c.smart, "HEAD", c.head, "HOSTS", c.hosts).Replace(own + connector)
		got := directory.Warnings(withDocuments(t, text))
		for i, w := range got {
			if i >= len(c.want) || !strings.HasPrefix(w.Error(), "VirtualServer/wan: "+c.want[i]) {
				t.Errorf("%s: warning %q", name, w)
			}
		}
		if len(got) != len(c.want) {
			t.Errorf("%s: %d warnings, want %d", name, len(got), len(c.want))
		}
	}
}

func TestSendsOver(t *testing.T) {
	text := wan + `{kind: SMTPConnector, name: a, spec: {routingGroup: oslo, addressSpaces: ['*'], localBridgeheads: [oslo-1/wan]}}
---
{kind: SMTPConnector, name: b, spec: {routingGroup: oslo, addressSpaces: ['*'], localBridgeheads: [oslo-1]}}
---
{kind: ForeignConnector, name: c, spec: {routingGroup: oslo, addressSpaces: ['X400:*'], dropDirectory: /drop, localBridgeheads: [oslo-1/wan]}}
---
{kind: SMTPConnector, name: gone, spec: {routingGroup: oslo, addressSpaces: ['*'], localBridgeheads: [oslo-1/nowhere]}}
---
{kind: SMTPConnector, name: theirs, spec: {routingGroup: oslo, addressSpaces: ['*'], localBridgeheads: [oslo-1/paris-1-smtp]}}
`
	conf, err := directory.NewConfiguration(1, withGUIDs(withDocuments(t, text)))
	if err != nil {
		t.Fatal(err)
	}
	guid := func(name string) directory.GUID {
		if e, ok := conf.SMTPConnector(name); ok {
			return e.GUID
		}
		e, _ := conf.ForeignConnector(name)
		return e.GUID
	}
	for _, c := range []struct {
		connector, server, want string
		named                   bool
	}{
		{"a", "oslo-1", "wan", true},
		{"b", "oslo-1", "oslo-1-smtp", false},
		{"c", "oslo-1", "wan", true},
		{"a", "paris-1", "paris-1-smtp", false},
		{"", "oslo-1", "oslo-1-smtp", false},
		{"a", "nowhere", "", false},
		// What should not be there, as it does not validate, changes nothing.
		{"gone", "oslo-1", "oslo-1-smtp", false},
		{"theirs", "oslo-1", "oslo-1-smtp", false},
	} {
		if v, named := conf.SendsOver(guid(c.connector), c.server); v.Name != c.want || named != c.named {
			t.Errorf("%s over %q: %q, %v; want %q, %v", c.server, c.connector, v.Name, named, c.want, c.named)
		}
	}
}

// A server sends as the virtual server that says so, else as the oldest one. One that is
// added later changes nothing, whatever its name; those of early versions are alike.
func TestSendsAs(t *testing.T) {
	type vs struct {
		name    string
		created int64
		fields  string
	}
	for name, c := range map[string]struct {
		list []vs
		want string
	}{
		"one":                        {[]vs{{"b", 7, ""}}, "b"},
		"added later":                {[]vs{{"b", 7, ""}, {"a", 8, ""}}, "b"},
		"early versions":             {[]vs{{"b", 0, ""}, {"a", 0, ""}}, "a"},
		"added to an early one":      {[]vs{{"b", 0, ""}, {"a", 8, ""}}, "b"},
		"created together":           {[]vs{{"b", 7, ""}, {"a", 7, ""}}, "a"},
		"for connectors only":        {[]vs{{"b", 7, "connectorsOnly: true"}, {"a", 8, ""}}, "a"},
		"all for connectors only":    {[]vs{{"b", 7, "connectorsOnly: true"}, {"a", 8, "connectorsOnly: true"}}, "b"},
		"says so":                    {[]vs{{"b", 7, ""}, {"a", 8, ""}, {"c", 9, "defaultSender: true"}}, "c"},
		"says so, for connectors on": {[]vs{{"b", 7, ""}, {"c", 9, "defaultSender: true, connectorsOnly: true"}}, "c"},
		"none":                       {nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			text := "{kind: Server, name: s, spec: {routingGroup: g, fqdn: s.test}}\n"
			created := map[string]int64{}
			for _, v := range c.list {
				text += "---\n{kind: VirtualServer, name: " + v.name + ", spec: {server: s, " + v.fields + "}}\n"
				created[v.name] = v.created
			}
			objs, err := document.DecodeYAML(strings.NewReader(text), "x.yaml")
			if err != nil {
				t.Fatal(err)
			}
			for _, o := range objs {
				o.Metadata.Added = created[o.Metadata.Name]
			}
			conf, err := directory.NewConfiguration(1, withGUIDs(objs))
			if err != nil {
				t.Fatal(err)
			}
			if v, ok := conf.SendsAs("s"); v.Name != c.want || ok != (c.want != "") {
				t.Errorf("sends as %q, want %q", v.Name, c.want)
			}
		})
	}
}

// Defaults of dequeue: whom it asks, as whom, and when.
func TestDequeuing(t *testing.T) {
	for name, c := range map[string]struct{ spec, want string }{
		"no": {"smartHosts: [mx.example.net]", "none"},
		"ETRN, on demand only": {"smartHosts: ['mx.example.net:2525'], credentials: {user: u, passwordFile: /p}, dequeue: {method: ETRN, domains: [a.example]}",
			"mx.example.net:2525 as u, [a.example], week never, every 0s"},
		"ATRN has a port of its own": {"smartHosts: ['mx.example.net:2525'], credentials: {user: u, passwordFile: /p}, dequeue: {method: ATRN, interval: 1h}",
			"mx.example.net:366 as u, [], week always, every 1h0m0s"},
		"address": {"dequeue: {method: ATRN, host: '[IPv6:2001:db8::1]', schedule: always, credentials: {user: v, passwordFile: /p}}",
			"[2001:db8::1]:366 as v, [], week always, every 15m0s"},
		"address with port": {"dequeue: {method: TURN, host: '[192.0.2.1]:26', schedule: never}", "[192.0.2.1]:26 as , [], week never, every 15m0s"},
		"password of the smart host": {"smartHosts: [out.example.net, mx.example.net], credentials: {user: u, passwordFile: /p}, dequeue: {method: ATRN, host: 'MX.example.net:367'}",
			"MX.example.net:367 as u, [], week never, every 0s"},
		"password not for others": {"smartHosts: [out.example.net], credentials: {user: u, passwordFile: /p}, dequeue: {method: ETRN, host: mx.example.net}",
			"mx.example.net:25 as , [], week never, every 0s"},
	} {
		objs, err := document.DecodeYAML(strings.NewReader("{kind: SMTPConnector, name: a, guid: 00000000-0000-4000-8000-00000000000a, spec: {"+c.spec+"}}"), "t")
		if err != nil {
			t.Fatal(err)
		}
		conf, err := directory.NewConfiguration(1, objs)
		if err != nil {
			t.Fatal(err)
		}
		got := "none"
		if d, ok := conf.Dequeuing(objs[0].GetSmtpConnector()); ok {
			week := "always"
			if d.Week != nil {
				week = d.Week.Name
			}
			got = fmt.Sprintf("%s as %s, %v, week %s, every %v", d.Host, d.Credentials.GetUser(), d.What, week, d.Interval)
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
