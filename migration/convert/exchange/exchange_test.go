package exchange_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
	"pgregory.net/rapid"

	"github.com/postroad/postroad/migration/convert"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

var update = flag.Bool("update", false, "write the golden files")

const (
	anonymous = `NT AUTHORITY\ANONYMOUS LOGON`
	relay     = "ms-Exch-SMTP-Accept-Any-Recipient"
)

func sample(t testing.TB) []byte {
	b, err := os.ReadFile("testdata/connectors-and-domains.clixml")
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestSampleHoweverItWasSaved(t *testing.T) {
	plain := bytes.TrimPrefix(sample(t), []byte("\ufeff"))
	crlf := bytes.ReplaceAll(bytes.ReplaceAll(plain, []byte("\r"), nil), []byte("\n"), []byte("\r\n"))
	declared := append([]byte(`<?xml version="1.0" encoding="utf-16"?>`), crlf...)
	little, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes(declared)
	big, _ := unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder().Bytes(crlf)
	rest := file(right("Printers", anonymous, relay, false), remote("*", "DeliveryReportEnabled=false"), "<Nil/>")
	for name, saved := range map[string][]byte{"as it is": sample(t), "plain": plain, "CRLF": crlf, "UTF-16LE": little, "UTF-16BE": big} {
		r, err := run(saved, rest, saved) // a file that is named twice counts once
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got := r.File() + "\n" + r.Report()
		if *update {
			if err := os.WriteFile("testdata/sample.golden", []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if want, _ := os.ReadFile("testdata/sample.golden"); got != string(want) {
			t.Errorf("%s differs from testdata/sample.golden:\n%s", name, got)
		}
	}
}

func TestRefusedFiles(t *testing.T) {
	for name, c := range map[string]struct {
		file []byte
		want string
	}{
		"Format-List":   {[]byte("\r\n\r\nBindings : {0.0.0.0:25}\r\n"), "Export-Clixml receive.xml"},
		"CSV in cp1252": {[]byte("\"Name\";\"B\xfcro\"\r\n"), "Export-Clixml receive.xml"},
		"JSON":          {[]byte(`[{"Name": "r"}]`), "Export-Clixml receive.xml"},
		"ConvertTo-Xml": {[]byte(`<Objects><Object/></Objects>`), "Export-Clixml receive.xml"},
		"empty":         {nil, "Export-Clixml receive.xml"},
		"no objects":    {file(), "no objects"},
		"cut off":       {sample(t)[:9000], "cut off"},
		"joined":        {append(file(), file()...), "a file of its own"},
		"selected":      {file(object("Selected."+configuration+"ReceiveConnector", "Name=x")), "without Select-Object"},
		"lost object":   {file(`<Ref RefId="7"/>`), `object "7"`},
		"too deep":      {[]byte("<Objs>" + strings.Repeat("<Obj>", 1e6)), "nested"},
		"bad range":     {file(receive("a", "RemoteIPRanges=10.0.0.1|10.0.0...")), `RemoteIPRanges of receive connector "a"`},
		"bad size":      {file(receive("a", "MaxMessageSize=36 MB")), `MaxMessageSize of receive connector "a"`},
		"two servers":   {file(receive("a"), receive("b", "Server=EX2")), "EX1 and EX2; choose one of these servers with --from"},
	} {
		if _, err := run(c.file); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want an error with %q", name, err, c.want)
		}
	}
}

func TestOpenRelaysAreRefused(t *testing.T) {
	for name, objects := range map[string][]string{
		"by permission":     {receive("a"), right("a", anonymous, relay, false)},
		"externally secure": {receive("a", "AuthMechanism=Tls, ExternalAuthoritative", "PermissionGroups=ExchangeServers")},
		"in two halves":     {receive("a", "RemoteIPRanges=1.0.0.0-127.255.255.255|128.0.0.0/1"), right("a", anonymous, relay, false)},
		"by IPv6":           {receive("a", "RemoteIPRanges=10.0.0.1|::-ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff"), right("a", anonymous, relay, false)},
		"by a domain":       {receive("a"), accepted("*", "InternalRelay")},
		"by a whole TLD":    {receive("a"), accepted("*.com", "ExternalRelay")},
	} {
		if _, err := run(file(objects...)); !errors.As(err, new(*convert.OpenRelayError)) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func mayRelay(conf *directory.Configuration, ip netip.Addr, domain string) bool {
	servers := conf.VirtualServersOf("ex1")
	i, _ := directory.NewChooser(servers).Choose(directory.ParseBinding(":25"), ip)
	return i >= 0 && vserver.StrangersAt(servers[i], conf).MayRelay(ip, domain)
}

func TestWhoIsAnonymous(t *testing.T) {
	for user, want := range map[string]bool{
		anonymous: true, `NT-AUTORITÄT\ANONYMOUS-ANMELDUNG`: true, `AUTORITE NT\ANONYMOUS LOGON`: true, "S-1-5-7": true,
		`NT AUTHORITY\ACCESSO ANONIMO`: true, `NT AUTHORITY\INICIO DE SESIÓN ANÓNIMO`: true,
		`CORP\anonymous`: false, `NT AUTHORITY\Authenticated Users`: false, `MS Exchange\Externally Secured Servers`: false, "S-1-5-70": false,
	} {
		_, conf := applied(t, receive("all"), receive("a", "RemoteIPRanges=10.0.0.1"), right("a", user, relay, false))
		if got := mayRelay(conf, netip.MustParseAddr("10.0.0.1"), "example.net"); got != want {
			t.Errorf("%s: may relay is %v", user, got)
		}
	}
}

func TestSendersAreJudgedAsInExchange(t *testing.T) {
	const ownSender = "ms-Exch-SMTP-Accept-Authoritative-Domain-Sender"
	submit := right("a", anonymous, "ms-Exch-SMTP-Submit", false)
	for name, c := range map[string]struct {
		rights  []string
		refuses bool
	}{
		"no permissions in the export": {nil, false},
		"as installed":                 {[]string{submit, right("a", anonymous, ownSender, false)}, false},
		"right removed":                {[]string{submit}, true},
		"right denied":                 {[]string{right("a", anonymous, ownSender, false), right("a", anonymous, ownSender, true)}, true},
	} {
		_, conf := applied(t, append(c.rights, receive("a"))...)
		v := conf.VirtualServersOf("ex1")[0].Spec
		if directory.RefusesOwnDomains(v.GetSenderPolicy()) != c.refuses || directory.AuthenticatesSenders(v) {
			t.Errorf("%s: %v", name, v)
		}
	}
}

func TestADenialWins(t *testing.T) {
	secured := []string{"AuthMechanism=ExternalAuthoritative", "PermissionGroups=ExchangeServers"}
	for denied, properties := range map[string][]string{relay: secured, "ms-Exch-SMTP-Submit": nil} {
		_, conf := applied(t, receive("all"), receive("a", append(properties, "RemoteIPRanges=10.0.0.1")...), right("a", anonymous, relay, false), right("a", "Everyone", denied, true))
		if mayRelay(conf, netip.MustParseAddr("10.0.0.1"), "example.net") {
			t.Errorf("the client relays although %s is denied", denied)
		}
	}
}

// The oracle is Microsoft's rule: the enabled connector with the narrowest range that holds the
// client takes it, and that connector's rights decide.
func TestTheSameClientsRelay(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		objects := []string{receive("all")}
		narrowest := map[int]int{}
		relays := map[int]bool{}
		for i, width := range rapid.SliceOfNDistinct(rapid.IntRange(1, 40), 1, 6, rapid.ID).Draw(t, "widths") {
			name := fmt.Sprint("c", i)
			first := rapid.IntRange(1, 20).Draw(t, "first")
			how := rapid.SampledFrom([]string{"plain", "right", "denied", "secured", "users", "right and users", "disabled"}).Draw(t, "how")
			properties := []string{fmt.Sprintf("RemoteIPRanges=10.0.0.%d-10.0.0.%d", first, first+width-1)}
			properties = append(properties, map[string][]string{
				"secured":         {"AuthMechanism=ExternalAuthoritative", "PermissionGroups=ExchangeServers"},
				"users":           {"AuthMechanism=Tls, BasicAuth", "PermissionGroups=ExchangeUsers"},
				"right and users": {"AuthMechanism=Tls, BasicAuth", "PermissionGroups=AnonymousUsers, ExchangeUsers, Custom"},
				"disabled":        {"Enabled=false"},
			}[how]...)
			objects = append(objects, receive(name, properties...))
			if how != "plain" && how != "secured" {
				objects = append(objects, right(name, anonymous, relay, false))
			}
			if how == "denied" {
				objects = append(objects, right(name, "Everyone", relay, true))
			}
			for host := first; host < first+width && how != "disabled"; host++ {
				if narrowest[host] == 0 || width < narrowest[host] {
					narrowest[host] = width
					relays[host] = slices.Contains([]string{"right", "right and users", "secured"}, how)
				}
			}
		}
		r, conf := applied(t, objects...)
		for host := range 64 {
			if got := mayRelay(conf, netip.AddrFrom4([4]byte{10, 0, 0, byte(host)}), "example.net"); got != relays[host] {
				t.Fatalf("10.0.0.%d: may relay is %v\n%s", host, got, r.File())
			}
		}
	})
}

func TestStrangersReachAcceptedDomainsOnly(t *testing.T) {
	r, conf := applied(t, receive("all"), send("out"), send("sold", "AddressSpaces=SMTP:sold.example;5"),
		send("two", "AddressSpaces=SMTP:a.example;1|SMTP:b.example;1"), accepted("corp.example", "Authoritative"),
		accepted("*.branch.example", "InternalRelay"), accepted("sold.example", "ExternalRelay"), accepted("a.example", "ExternalRelay"))
	for domain, want := range map[string]bool{"corp.example": true, "x.corp.example": false, "branch.example": true, "x.branch.example": true,
		"xbranch.example": false, "sold.example": true, "a.example": true, "b.example": false, "example.net": false} {
		_, shared := conf.Domain(domain)
		if got := shared || mayRelay(conf, netip.MustParseAddr("192.0.2.1"), domain); got != want {
			t.Errorf("%s: accepted is %v\n%s", domain, got, r.File())
		}
	}
}

func TestSettings(t *testing.T) {
	for name, c := range map[string]struct {
		objects       []string
		file, missing []string
	}{
		"receive connector": {objects: []string{receive("a", "Bindings=[::]:25|0.0.0.0:25|192.0.2.1:2526", "Banner=220 mx.corp.example Ready", "Fqdn=MX.corp.example",
			"ChunkingEnabled=false", "RequireTLS=true", "MaxMessageSize=35 MB (36.700.160 bytes)", "MessageRateLimit=600", "MessageRateSource=IPAddress",
			"ConnectionInactivityTimeout=1.00:00:00", "ProtocolLoggingLevel=Verbose", "FutureSetting=7")},
			file: []string{`bindings: [":25", "192.0.2.1:2526"]`, "greeting: Ready", "fqdn: mx.corp.example", "without: [CHUNKING]", "tls: {required: true}",
				"maxMessageSize: 35MiB", "timeout: 24h", "rateLimits: [{per: client, messages: 600, period: 1m}]", "protocolLog: {enabled: true}"},
			missing: []string{"FutureSetting = 7"}},
		"users": {objects: []string{receive("all"), receive("a", "Bindings=:::587", "AuthMechanism=Tls, BasicAuth, BasicAuthRequireTLS", "PermissionGroups=ExchangeUsers")},
			file: []string{`bindings: [":587"]`, "authentication: {required: true}"}, missing: []string{"passwords are in Active Directory"}},
		"Microsoft 365": {objects: []string{receive("all"), send("a", "SmartHosts=Corp-example.mail.protection.outlook.com", "RequireTLS=true", "TlsAuthLevel=DomainValidation",
			"TlsDomain=mail.protection.outlook.com", "Fqdn=mail.corp.example", "CloudServicesMailEnabled=true")},
			file: []string{"preset: microsoft365-connector", "tls: verified", "heloName: mail.corp.example"}, missing: []string{"CloudServicesMailEnabled"}},
		"Microsoft 365 with a newer host": {objects: []string{receive("all"), send("a", "SmartHosts=corp-example.o-v1.mx.microsoft", "RequireTLS=true")},
			file: []string{"preset: microsoft365-connector"}},
		"password": {objects: []string{receive("all"), strings.Replace(send("a", "SmartHosts=[192.0.2.25]|gate.example", "Port=587", "SmartHostAuthMechanism=BasicAuthRequireTLS",
			"AddressSpaces=LOCAL:SMTP:x.example;2|X400:c=us;1"), "</Props>", `<Obj N="AuthenticationCredential"><TN><T>System.Management.Automation.PSCredential</T></TN>`+
			`<ToString>x</ToString><Props><S N="UserName">CORP\relay_x005F_x0031_</S><SS N="Password">01000000d08c</SS></Props></Obj></Props>`, 1)},
			file:    []string{`smartHosts: ['[192.0.2.25]:587', "gate.example:587"]`, `user: CORP\relay_x0031_`, "ex1-a.password", "connectorsOnly: true"},
			missing: []string{"exports no passwords", "X400:c=us"}},
		"password for any certificate": {objects: []string{receive("all"), send("a", "SmartHostAuthMechanism=BasicAuth")}, file: []string{"tls: opportunistic"}},
		"no MTA-STS": {objects: []string{receive("all"), send("a", "DNSRoutingEnabled=true"), send("b", "Fqdn=mail.corp.example", "AddressSpaces=SMTP:b.example;1")},
			file: []string{"mtaSts: false", "heloName: mail.corp.example"}},
		"denied senders": {objects: []string{receive("a", "RemoteIPRanges=10.0.0.1"), right("a", anonymous, relay, false),
			right("a", anonymous, "ms-Exch-SMTP-Accept-Any-Sender", true)}, missing: []string{"denial of ms-Exch-SMTP-Accept-Any-Sender"}},
		"only Exchange servers": {objects: []string{receive("a", "AuthMechanism=Tls, ExchangeServer", "PermissionGroups=ExchangeServers")}, file: []string{"required: true"}},
		"no way out":            {objects: []string{receive("a"), send("a", "Enabled=false")}, file: []string{"connectorsOnly: true"}},
		"no rich text": {objects: []string{remote("*", "TNEFEnabled=false"), remote("x.example", "TNEFEnabled=true")},
			file: []string{"domain: '*'\n  unpackTnef: true", "domain: x.example\n---"}, missing: []string{"The receive connectors"}},
		"remote domains": {objects: []string{remote("*", "DeliveryReportEnabled=false", "NDREnabled=false"), remote("*.x.example", "DeliveryReportEnabled=true")},
			file: []string{"domain: '*'\n  noDeliveryReports: true", "domain: x.example\n---", "domain: '*.x.example'\n---"}, missing: []string{"NDREnabled", "The receive connectors"}},
	} {
		t.Run(name, func(t *testing.T) {
			r, _ := applied(t, c.objects...)
			wantIn(t, r.File(), c.file...)
			wantIn(t, findings(r, convert.NotPossible), c.missing...)
		})
	}
}

func TestTlsDomain(t *testing.T) {
	for _, c := range []struct {
		properties    []string
		want, missing string
	}{
		{properties: []string{"AddressSpaces=smtp:corp.mail.onmicrosoft.com;1", "DNSRoutingEnabled=true", "TlsDomain=mail.protection.outlook.com"},
			want: "mail.protection.outlook.com"},
		{properties: []string{"SmartHosts=[192.0.2.25]", "TlsDomain=*.Partner.example"}, want: "partner.example .partner.example"},
		{properties: []string{"SmartHosts=mx.partner.example", "TlsDomain=partner.example"}, want: "partner.example"},
		{properties: []string{"DNSRoutingEnabled=true"}, want: "nexthop"},
		{properties: []string{"SmartHosts=corp-example.mail.protection.outlook.com", "TlsDomain=mail.protection.outlook.com"}},
		{properties: []string{"TlsAuthLevel=EncryptionOnly", "TlsDomain=partner.example"}},
		{properties: []string{"TlsDomain=*"}, missing: "TlsDomain names no domain"},
	} {
		r, _ := applied(t, send("a", append([]string{"RequireTLS=true", "TlsAuthLevel=DomainValidation"}, c.properties...)...))
		got := strings.Join(r.Objects()[len(r.Items)-1].GetSmtpConnector().GetCertificateNames(), " ")
		missing := findings(r, convert.NotPossible)
		if got != c.want || strings.Contains(missing, "TlsDomain") != (c.missing != "") {
			t.Errorf("%v: got %q, want %q\n%s", c.properties, got, c.want, missing)
		}
		wantIn(t, missing, c.missing)
	}
}

func TestDefaultDomain(t *testing.T) {
	named := object(configuration+"AcceptedDomain", "Name=Head office", "DomainName=office.example", "DomainType=InternalRelay")
	for value, want := range map[string]string{"Corp.example": "corp.example", "Head office": "office.example", "Branch": ""} {
		r, conf := applied(t, receive("a", "DefaultDomain="+value), named)
		got := conf.VirtualServersOf("ex1")[0].Spec.GetOldDevices()
		missing := strings.Contains(findings(r, convert.NotPossible), "DefaultDomain")
		if got.GetSenderDomain() != want || got.GetRecipientDomain() != want || missing != (want == "") {
			t.Errorf("%s: got %v, want %q\n%s", value, got, want, r.Report())
		}
	}
}

// A fresh Exchange 2019 has these five connectors, and every property here at its default.
func TestDefaultsNeedNoAttention(t *testing.T) {
	defaults := strings.Fields(`BinaryMimeEnabled=true ChunkingEnabled=true DeliveryStatusNotificationEnabled=true EightBitMimeEnabled=true SmtpUtf8Enabled=true
		BareLinefeedRejectionEnabled=false DomainSecureEnabled=false EnhancedStatusCodesEnabled=true LongAddressesEnabled=false Fqdn=EX1.corp.example
		ConnectionTimeout=00:10:00 ConnectionInactivityTimeout=00:05:00 MessageRateLimit=Unlimited MessageRateSource=IPAddress MaxInboundConnection=5000
		MaxInboundConnectionPerSource=20 MaxInboundConnectionPercentagePerSource=2 MaxHopCount=60 MaxLocalHopCount=5 MaxLogonFailures=3 MaxProtocolErrors=5
		MaxRecipientsPerMessage=200 PipeliningEnabled=true ProtocolLoggingLevel=None RequireEHLODomain=false EnableAuthGSSAPI=true ExtendedProtectionPolicy=None
		SizeEnabled=Enabled TarpitInterval=00:00:05 AuthTarpitInterval=00:00:05 MaxAcknowledgementDelay=00:00:30 IsValid=true ObjectState=Unchanged`)
	connector := func(name, port, role, groups string) string {
		return receive(name, append(defaults, "Bindings=[::]:"+port+"|0.0.0.0:"+port, "TransportRole="+role, "PermissionGroups="+groups,
			"AuthMechanism=Tls, Integrated, BasicAuth, BasicAuthRequireTLS")...)
	}
	r, conf := applied(t, connector("Default EX1", "2525", "HubTransport", "ExchangeUsers, ExchangeServers"),
		connector("Client Proxy EX1", "465", "HubTransport", "ExchangeUsers, ExchangeServers"),
		connector("Default Frontend EX1", "25", "FrontendTransport", "AnonymousUsers, ExchangeServers"),
		connector("Outbound Proxy Frontend EX1", "717", "FrontendTransport", "ExchangeServers"),
		connector("Client Frontend EX1", "587", "FrontendTransport", "ExchangeUsers"),
		send("out"), accepted("corp.example", "InternalRelay"), remote("*"))
	if n := len(conf.VirtualServersOf("ex1")); n != 2 {
		t.Errorf("%d virtual servers, want those for 25 and 587", n)
	}
	if missing := findings(r, convert.NotPossible); strings.Count(missing, "\n") != 1 || !strings.Contains(missing, "The users of") {
		t.Errorf("only the users of port 587 should be missing:\n%s", missing)
	}
}

func FuzzConvert(f *testing.F) {
	f.Add(sample(f))
	f.Add(file(receive("a", "Comment=x_x000A_kind: y"), right("a", anonymous, relay, true), send("b"), accepted("*.x.example", "ExternalRelay"),
		remote("*", "DeliveryReportEnabled=false"), rule("From=a@x.example", "SubjectMatchesPatterns=a.b", "PrependSubject=$1")))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := run(data)
		if err != nil {
			return
		}
		if objs, err := document.DecodeYAML(strings.NewReader(r.File()), "converted"); err != nil || len(objs) != len(r.Items) {
			t.Fatalf("%d objects were read back from %d: %v\n%s", len(objs), len(r.Items), err, r.File())
		}
	})
}
