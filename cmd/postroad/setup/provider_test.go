package setup

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/doctor"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

const (
	clientID = "11111111-2222-3333-4444-555555555555"
	devices  = "devices@example.com"
)

func secretIn(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "secret")
	putFile(t, path, text)
	return path
}

// onRelay adds the flags that every relay has.
func onRelay(a Answers) Answers {
	a.Domain = "example.com"
	a.Hostname = "relay.example.com"
	a.Admin = "ada"
	return a
}

func objectOf(t *testing.T, kind, name, spec string) *directoryv1.Object {
	objs, err := document.DecodeYAML(strings.NewReader("{kind: "+kind+", name: "+name+", spec: {"+spec+"}}"), "want")
	noError(t, err)
	return objs[0]
}

func TestObjectsOfEachProvider(t *testing.T) {
	const (
		spared = "connector = internet and submitter != user"
		all    = "connector = internet"
		entra  = "credentials: {user: " + devices + ", oauth: {tenant: example.onmicrosoft.com, clientId: " + clientID
	)
	password, pair := secretIn(t, "hush\n"), secretIn(t, keyPair(t))
	for _, c := range []struct {
		flags            Answers
		connector, match string
	}{
		{Answers{Provider: "microsoft365-connector"}, "preset: microsoft365-connector, tenantDomain: example.com", spared},
		{Answers{Provider: "microsoft365-connector", SmartHost: "mx.example.net", ProviderSecretFile: pair},
			`preset: microsoft365-connector, smartHosts: ["[mx.example.net]:25"], ` +
				"clientCertificate: {certificateFile: /e/microsoft365-connector-certificate.secret, keyFile: /e/microsoft365-connector-certificate.secret}", spared},
		{Answers{Provider: "microsoft365-submission", ProviderTenant: "example.onmicrosoft.com", ProviderClientID: clientID, ProviderSecretFile: password},
			"preset: microsoft365-submission, " + entra + ", secretFile: /e/microsoft365-submission-oauth.secret}}", all},
		{Answers{Provider: "microsoft365-submission", ProviderTenant: "example.onmicrosoft.com", ProviderClientID: clientID, ProviderSecretFile: pair},
			"preset: microsoft365-submission, " + entra + ", certificateFile: /e/microsoft365-submission-certificate.secret, " +
				"keyFile: /e/microsoft365-submission-certificate.secret}}", all},
		{Answers{Provider: "microsoft365-graph", ProviderTenant: "example.onmicrosoft.com", ProviderClientID: clientID, ProviderSecretFile: password},
			"preset: microsoft365-graph, " + entra + ", secretFile: /e/microsoft365-graph-oauth.secret}}", all},
		{Answers{Provider: "Google-Relay"}, "preset: google-relay", spared},
		{Answers{Provider: "gmail", ProviderSecretFile: password}, "preset: gmail, credentials: {user: " + devices + ", passwordFile: /e/gmail.secret}", all},
		{Answers{Provider: "gmail", ProviderSecretFile: secretIn(t, "\ufeff{\r\n\"private_key\": \"hush\"\r\n}")},
			"preset: gmail, credentials: {user: " + devices + ", oauth: {serviceAccountFile: /e/gmail-oauth.secret}}", all},
		{Answers{Provider: "amazon-ses", ProviderRegion: "eu-west-1", ProviderUser: "AKIA", ProviderSecretFile: password},
			"preset: amazon-ses, region: eu-west-1, credentials: {user: AKIA, passwordFile: /e/amazon-ses.secret}", spared},
		{Answers{Type: TypeRelay, SmartHost: "smtp.example.net"}, `smartHosts: ["[smtp.example.net]:25"]`, spared},
		{Answers{Type: TypeRelay, SmartHost: "smtp.example.net:465", ProviderUser: `corp\scan "1"`, ProviderSecretFile: password},
			`smartHosts: ["[smtp.example.net]:465"], implicitTls: true, tls: verified, credentials: {user: 'corp\scan "1"', passwordFile: /e/smtp.example.net.secret}`, all},
		{Answers{Type: TypeRelay}, "disabled: true", spared},
	} {
		a := onRelay(c.flags)
		a.Sender = devices
		a.EveryHostSends = true
		noError(t, new(prompter).complete(t.Context(), &a))
		objs, err := a.objects("/e/" + organizationFile)
		noError(t, err, directory.Invalid(directory.Validate(objs)))
		for _, w := range directory.Warnings(objs) {
			if w.Has(directory.CodeProviderSenders) || w.Has(directory.CodeRuleAddress) {
				t.Errorf("%+v: %v", c.flags, w)
			}
		}
		for _, want := range []*directoryv1.Object{
			objectOf(t, "SMTPConnector", "internet", `routingGroup: office, addressSpaces: ["SMTP:*"], `+c.connector),
			objectOf(t, "MailRule", "one-sender", "match: "+c.match+", action: rewrite, addresses: [{to: "+devices+"}], keepInReplyTo: true, reportsTo: ada@example.com"),
		} {
			if got := counterpart(objs, want); !proto.Equal(got, want) {
				t.Errorf("%+v:\n got %v\nwant %v", c.flags, got, want)
			}
		}
		if stored, _ := json.Marshal(a); a.Type != TypeRelay || strings.Contains(string(stored), "hush") {
			t.Errorf("the stored answers are %s", stored)
		}
	}
}

func TestOlderAnswersKeepTheirBridgehead(t *testing.T) {
	for _, smartHost := range []string{"", "[192.0.2.1]:25"} {
		a := relayAnswers()
		a.SmartHost = smartHost
		objs, err := a.objects(organizationFile)
		noError(t, err)
		got := counterpart(objs, objectOf(t, "SMTPConnector", "internet", "")).GetSmtpConnector().GetLocalBridgeheads()
		if len(got) != 1 || got[0] != "relay" {
			t.Errorf("smart host %q: the bridgeheads are %q", smartHost, got)
		}
	}
}

func TestHighVolumeEmailGetsOnlyTheOwnDomain(t *testing.T) {
	a := onRelay(Answers{Provider: "microsoft365-hve", Sender: devices, ProviderSecretFile: secretIn(t, "hush")})
	noError(t, new(prompter).complete(t.Context(), &a))
	objs, err := a.objects("/e/" + organizationFile)
	noError(t, err, directory.Invalid(directory.Validate(objs)))
	spaces := counterpart(objs, objectOf(t, "SMTPConnector", "internet", "")).GetSmtpConnector().GetAddressSpaces()
	if len(spaces) != 1 || spaces[0].GetPattern() != "example.com" {
		t.Errorf("the address spaces are %v", spaces)
	}
	for _, o := range objs {
		if v := o.GetVirtualServer(); v != nil && !v.GetConnectorsOnly() {
			t.Errorf("%s would send outside mail by DNS", o.GetMetadata().GetName())
		}
	}
}

func TestBadProviderFlags(t *testing.T) {
	password := secretIn(t, "hush")
	for want, a := range map[string]Answers{
		"did you mean gmail?":                         {Provider: "gmial"},
		"name any other mail server":                  {Provider: "sendgrid"},
		"has the type internet":                       {Provider: "gmail", Type: TypeInternet},
		"--sender: a value is required":               {Provider: "gmail", ProviderSecretFile: password},
		"must be one mail address":                    {Provider: "gmail", Sender: "devices"},
		"--provider-secret-file: a value is required": {Provider: "gmail", Sender: devices},
		"is not a regular file":                       {Provider: "gmail", Sender: devices, ProviderSecretFile: "hush/hush"},
		"is a folder":                                 {Provider: "gmail", Sender: devices, ProviderSecretFile: t.TempDir()},
		"is a PFX":                                    {Provider: "microsoft365-connector", ProviderSecretFile: secretIn(t, "\x30\x82\x09\x00\x02\x01\x03\x30hush")},
		"on one line":                                 {Provider: "gmail", Sender: devices, ProviderSecretFile: secretIn(t, "user\nhush\n")},
		"holds a certificate or a key":                {Provider: "gmail", Sender: devices, ProviderSecretFile: secretIn(t, keyPair(t))},
		"only Google takes":                           {SmartHost: "192.0.2.1", Sender: devices, ProviderSecretFile: secretIn(t, `{"private_key": "hush"}`)},
		"only used with --provider microsoft365-":     {Provider: "gmail", Sender: devices, ProviderTenant: "example.com"},
		"only used with --provider amazon-ses":        {Provider: "google-relay", ProviderRegion: "eu-west-1"},
		"--provider-region: a value is required":      {Provider: "amazon-ses"},
		"code of an AWS region":                       {Provider: "amazon-ses", ProviderRegion: "Ireland"},
		"--provider-user: a value is required":        {Provider: "amazon-ses", ProviderRegion: "eu-west-1", Sender: devices},
		"--provider-client-id: a value is required":   {Provider: "microsoft365-submission", Sender: devices, ProviderTenant: "example.com"},
		"--provider-tenant: a value is required":      {Provider: "microsoft365-submission", Sender: devices, ProviderClientID: clientID},
		"must be the ID of your tenant":               {Provider: "microsoft365-submission", Sender: devices, ProviderTenant: "common"},
		"must be the application (client) ID":         {Provider: "microsoft365-submission", Sender: devices, ProviderTenant: "example.com", ProviderClientID: "hush"},
		"takes no password":                           {Provider: "microsoft365-connector", ProviderSecretFile: password},
		"microsoft365-graph takes no password":        {Provider: "microsoft365-graph", Sender: devices, ProviderSecretFile: password},
		"Microsoft Graph has its own host": {Provider: "microsoft365-graph", Sender: devices, SmartHost: "proxy.example.com:3128",
			ProviderTenant: "example.com", ProviderClientID: clientID, ProviderSecretFile: password},
		"--sender: also give":                       {Sender: devices},
		"only used with --provider or --smart-host": {ProviderSecretFile: password},
		"a name is required with a secret":          {SmartHost: "192.0.2.1", ProviderSecretFile: password},
	} {
		a = onRelay(a)
		if err := new(prompter).complete(t.Context(), &a); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	a := Answers{Domain: "my-firm.example", Hostname: "relay.example.com", Admin: "ada", Provider: "microsoft365-connector"}
	if err := new(prompter).complete(t.Context(), &a); err == nil || !strings.Contains(err.Error(), "--smart-host: a value is required: the MX host") {
		t.Errorf("a domain with a hyphen: %v", err)
	}
}

// The dialogue asks what the provider needs and nothing else, so each answer must meet its question.
func TestProviderDialogue(t *testing.T) {
	file := secretIn(t, "hush")
	for typed, want := range map[string]Answers{
		"microsoft365-connector|" + devices:            {Provider: "microsoft365-connector", Sender: devices},
		"google-relay|":                                {Provider: "google-relay"},
		"gmial|gmail||" + devices + "|hush|no|" + file: {Provider: "gmail", Sender: devices, SecretKind: secretPassword},
		"microsoft365-submission|" + devices + "|example.com||" + clientID + "|" + file: {
			Provider: "microsoft365-submission", Sender: devices, ProviderTenant: "example.com", ProviderClientID: clientID, SecretKind: secretPassword},
		"microsoft365-submission|" + devices + "|none|" + file: {Provider: "microsoft365-submission", Sender: devices, SecretKind: secretPassword},
		"amazon-ses|" + devices + "|eu-west-1|AKIA|" + file: {
			Provider: "amazon-ses", Sender: devices, ProviderRegion: "eu-west-1", ProviderUser: "AKIA", SecretKind: secretPassword},
		"none|192.0.2.2||scan|" + file: {SmartHost: "[192.0.2.2]:25", ProviderUser: "scan", SecretKind: secretPassword},
		"|":                            {},
	} {
		var out strings.Builder
		lines := strings.ReplaceAll("example.com|relay.example.com|relay|"+typed+"|10.1.0.0/16|ada|none|", "|", "\n")
		a := Answers{Address: "192.0.2.1"}
		if err := (prompter{terminal: strings.NewReader(lines), out: &out}).complete(t.Context(), &a); err != nil {
			t.Fatalf("%s: %v\n%s", typed, err, &out)
		}
		got := Answers{Provider: a.Provider, SmartHost: a.SmartHost, Sender: a.Sender, ProviderUser: a.ProviderUser, ProviderTenant: a.ProviderTenant,
			ProviderClientID: a.ProviderClientID, ProviderRegion: a.ProviderRegion, SecretKind: a.SecretKind}
		if got != want || a.RelayNetworks != "10.1.0.0/16" || a.Admin != "ada" || strings.Contains(out.String(), "hush") {
			t.Errorf("%s: got %+v\n%s", typed, a, &out)
		}
	}
}

func TestContainerFollowsItsProvider(t *testing.T) {
	f, d := newFollower(t)
	h := f.host
	h.File = ""
	restart := func(a Answers, report, connector, sender string) {
		t.Helper()
		f.restart(t, a)
		reports(t, h, report)
		want := objectOf(t, "SMTPConnector", "internet", `routingGroup: office, localBridgeheads: [relay], addressSpaces: ["SMTP:*"], `+connector)
		got, err := find(t.Context(), d, want)
		noError(t, err)
		rule, err := find(t.Context(), d, objectOf(t, "MailRule", "one-sender", ""))
		noError(t, err)
		if !proto.Equal(got.GetSmtpConnector(), want.GetSmtpConnector()) || (rule == nil) != (sender == "") || !strings.Contains(rule.String(), sender) {
			t.Fatalf("the connector is %v, and the rule is %v", got, rule)
		}
	}
	file := h.etc(gmailAnswers().asLater().secretFile())
	copied := func(want string) {
		t.Helper()
		if got, _ := os.ReadFile(file); string(got) != want {
			t.Fatalf("the copy of the secret has %q, want %q", got, want)
		}
	}
	const smartHost = `smartHosts: ["[192.0.2.1]:25"]`
	restart(onRelay(Answers{SmartHost: "192.0.2.1", Sender: devices}), "", smartHost, devices)
	restart(onRelay(Answers{}), "", smartHost, "")

	gmail := "preset: gmail, credentials: {user: " + devices + ", passwordFile: " + file + "}"
	restart(onRelay(Answers{Provider: "gmail", Sender: devices}), "--provider-secret-file: a value is required", smartHost, "")
	for _, secret := range []string{"first", "second"} {
		restart(onRelay(Answers{Provider: "gmail", Sender: devices, ProviderSecretFile: secretIn(t, secret)}), "", gmail, devices)
		copied(secret)
	}
	restart(onRelay(Answers{Provider: "gmail", Sender: devices, ProviderSecretFile: secretIn(t, "")}), "on one line", gmail, devices)
	restart(onRelay(Answers{Provider: "gmail", Sender: devices}), "", gmail, devices)
	restart(Answers{}, "", gmail, devices)
	restart(onRelay(Answers{Provider: "amazon-ses", ProviderRegion: "eu-west-1", ProviderUser: "AKIA"}), "--provider-secret-file", gmail, devices)
	copied("second")

	restart(Answers{Provider: "google-relay"}, "", "preset: google-relay", devices)
	restart(Answers{Sender: "none"}, "", "preset: google-relay", "")
	restart(onRelay(Answers{}), "", "disabled: true", "")

	noError(t, d.edit(t, "{kind: MailRule, name: one-sender, spec: {action: rewrite, addresses: [{to: own@example.com}]}}"))
	restart(onRelay(Answers{Provider: "google-relay", Sender: devices}), "MailRule/one-sender: addresses has been set to", "disabled: true", "own@example.com")
}

func TestSameCommandTakesACorrectedSecret(t *testing.T) {
	f := newFounder(newContainer(t))
	a := gmailAnswers()
	noError(t, f.write(a.secretFile(), []byte("copy")))
	older, newer := secretIn(t, "older"), secretIn(t, "newer")
	noError(t, os.Chtimes(older, time.Time{}, time.Now().Add(-time.Hour)), os.Chtimes(newer, time.Time{}, time.Now().Add(time.Hour)))
	for _, step := range [][2]string{{older + ".deleted", "copy"}, {older, "copy"}, {newer, "newer"}} {
		noError(t, f.repeat(progress{Init: &a}, Answers{ProviderSecretFile: step[0]}))
		if got, _ := os.ReadFile(f.etc(a.secretFile())); string(got) != step[1] {
			t.Errorf("after %s, the copy has %q, want %q", step[0], got, step[1])
		}
	}
}

func TestRepeatedInitTestsOnlyAChangedSecret(t *testing.T) {
	for content, want := range map[string]bool{"copy": false, "changed": true} {
		f, a := newFounder(newContainer(t)), gmailAnswers()
		f.Foreground = false
		noError(t, f.write(a.secretFile(), []byte("copy")))
		file := secretIn(t, content)
		noError(t, os.Chtimes(file, time.Time{}, time.Now().Add(time.Hour)))
		noError(t, f.repeat(progress{Init: &a, Done: true}, Answers{ProviderSecretFile: file}))
		if got := f.newSecretFile != ""; got != want {
			t.Errorf("a newer file with %q is tested: %t, want %t", content, got, want)
		}
	}
}

func TestSignInIsClaimedOnlyIfSeen(t *testing.T) {
	reached := &doctorv1.Finding{Code: doctor.SmartHost, Result: doctor.Pass}
	for want, findings := range map[string][]*doctorv1.Finding{
		"Authenticated to gmail as " + devices: {reached, {Code: doctor.SmartHostLogin, Result: doctor.Pass}},
		"It is not known":                      nil,
		"Refused.\n  Write it again.":          {reached, {Code: doctor.SmartHostLogin, Result: doctor.Fail, Text: "Refused.", Cure: "Write it again."}},
	} {
		text, works := newFounder(new(Host)).judgeSignIn(Answers{Provider: "gmail", Sender: devices, SecretKind: secretPassword}, findings)
		if !strings.Contains(text, want) || works != strings.HasPrefix(want, "Authenticated") {
			t.Errorf("got %q and %t, want %q", text, works, want)
		}
	}
}

func TestOnlyPortsOfListenersAreDemanded(t *testing.T) {
	h := newContainer(t)
	putFile(t, h.File, `{kind: VirtualServer, name: mx, spec: {server: relay, bindings: [":2525"]}}`)
	objs, err := newFounder(h).firstObjects(relayAnswers())
	noError(t, err)
	if got := strings.Join(listenerPorts(objs, "relay"), " "); got != "587 2525" {
		t.Errorf("the ports are %s", got)
	}
}

// keyPair returns a certificate and its key in one text.
func keyPair(t *testing.T) string {
	public, key, err := ed25519.GenerateKey(nil)
	noError(t, err)
	cert, err := x509.CreateCertificate(rand.Reader, new(x509.Certificate), new(x509.Certificate), public, key)
	noError(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	noError(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})) + string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
}
