package exchange_test

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/migration/convert"
	"github.com/postroad/postroad/migration/convert/exchange"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

const configuration = "Microsoft.Exchange.Data.Directory.SystemConfiguration."

// object writes an object as Export-Clixml does. A property is "Name=value", and "|" makes a list.
// A later property replaces an earlier one.
func object(typ string, properties ...string) string {
	var b bytes.Buffer
	fmt.Fprintf(&b, "<Obj><TN><T>%s</T></TN><Props>", typ)
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		fmt.Fprintf(&b, `<Obj N="%s"><LST>`, name)
		for item := range strings.SplitSeq(value, "|") {
			b.WriteString("<S>")
			_ = xml.EscapeText(&b, []byte(item)) // a buffer takes everything
			b.WriteString("</S>")
		}
		b.WriteString("</LST></Obj>")
	}
	return b.String() + "</Props></Obj>"
}

func receive(name string, properties ...string) string {
	return object(configuration+"ReceiveConnector", append([]string{"Name=" + name, `Identity=EX1\` + name, "Server=EX1", "Enabled=true", "Bindings=0.0.0.0:25",
		"TransportRole=FrontendTransport", "AuthMechanism=Tls", "PermissionGroups=AnonymousUsers", "RemoteIPRanges=0.0.0.0-255.255.255.255"}, properties...)...)
}

func right(connector, user, right string, deny bool) string {
	return object("Microsoft.Exchange.Management.RecipientTasks.ADAcePresentationObject",
		`Identity=EX1\`+connector, "User="+user, "ExtendedRights="+right, fmt.Sprint("Deny=", deny))
}

func send(name string, properties ...string) string {
	return object(configuration+"SmtpSendConnectorConfig", append([]string{"Name=" + name, "Enabled=true", "Port=25", "DNSRoutingEnabled=false",
		"SmartHosts=out.example.net", "AddressSpaces=smtp:*;1"}, properties...)...)
}

func accepted(domain, typ string) string {
	return object(configuration+"AcceptedDomain", "Name="+domain, "DomainName="+domain, "DomainType="+typ)
}

func remote(domain string, properties ...string) string {
	return object(configuration+"DomainContentConfig", append([]string{"Name=" + domain, "DomainName=" + domain}, properties...)...)
}

func rule(properties ...string) string {
	return object("Microsoft.Exchange.MessagingPolicies.Rules.Tasks.Rule",
		append([]string{"Name=r", "Priority=0", "State=Enabled", "Mode=Enforce", "SenderAddressLocation=Header"}, properties...)...)
}

func file(objects ...string) []byte { return []byte("<Objs>" + strings.Join(objects, "") + "</Objs>") }

func run(files ...[]byte) (*convert.Result, error) {
	var e exchange.Export
	for _, f := range files {
		if err := e.Add(f); err != nil {
			return nil, err
		}
	}
	r, err := e.Convert("", convert.Target{}, time.Date(2026, 12, 24, 12, 0, 0, 0, time.UTC))
	if err != nil {
		return nil, err
	}
	return r, r.Finish()
}

// applied converts objects, and reads the file back as a node would get it.
func applied(t interface{ Fatal(...any) }, objects ...string) (*convert.Result, *directory.Configuration) {
	r, err := run(file(objects...))
	if err != nil {
		t.Fatal(err)
	}
	objs, err := document.DecodeYAML(strings.NewReader(r.File()), "converted")
	if err == nil {
		objs, err = directory.Overlay(nil, directory.WithOrganization(objs))
	}
	if err != nil {
		t.Fatal(err, r.File())
	}
	conf, err := directory.NewConfiguration(1, objs)
	if err != nil {
		t.Fatal(err)
	}
	return r, conf
}

// findings are those of a verdict, one to a line.
func findings(r *convert.Result, v convert.Verdict) (text string) {
	for _, f := range r.Findings {
		if f.Verdict == v {
			text += f.Setting + ": " + f.Detail + "\n"
		}
	}
	return text
}

func wantIn(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is not in\n%s", part, text)
		}
	}
}
