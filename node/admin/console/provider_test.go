package console

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

const (
	departuresMethod = trackingv1.TrackingService_Search_FullMethodName
	plainSmartHost   = `{kind: SMTPConnector, name: out, spec: {smartHosts: ["[smtp.provider.example]:587"]}}`
)

func decoded(t *testing.T, yaml string) []*directoryv1.Object {
	t.Helper()
	objs, err := document.DecodeYAML(strings.NewReader(yaml), "test")
	if err != nil {
		t.Fatal(err)
	}
	return objs
}

// providerFake is a relay with these objects, whose tracking has no record.
func providerFake(t *testing.T, objects ...string) *fake {
	objs := decoded(t, strings.Join(objects, "\n---\n"))
	f := relayFake().set(departuresMethod, &trackingv1.SearchResponse{Filtered: true})
	respond(f, directoryv1.DirectoryService_List_FullMethodName, func(req *directoryv1.ListRequest) (*directoryv1.ListResponse, error) {
		other := func(o *directoryv1.Object) bool { return directory.KindOf(o) != req.GetGet().GetKind() }
		return &directoryv1.ListResponse{Part: &directoryv1.GetResponse{Objects: slices.DeleteFunc(slices.Clone(objs), other)}}, nil
	})
	return f
}

func departure(connector, id string, age time.Duration) *trackingv1.Event {
	return &trackingv1.Event{Connector: connector, OriginId: id, TimeUnixUs: time.Now().Add(-age).UnixMicro()}
}

func TestThePageNamesEachProviderAndItsSender(t *testing.T) {
	f := providerFake(t,
		`{kind: SMTPConnector, name: out, spec: {preset: gmail, credentials: {user: scan@example.test, passwordFile: /etc/postroad/gmail.secret}}}`,
		`{kind: SMTPConnector, name: spare, spec: {smartHosts: ["[spare.example]"], disabled: true}}`,
		`{kind: SMTPConnector, name: direct, spec: {addressSpaces: ["SMTP:*"]}}`,
		`{kind: MailRule, name: one-sender, spec: {match: "connector = out and submitter != user", action: rewrite, addresses: [{to: devices@example.test}]}}`)
	m := relayMap(true)
	m.Connectors = append(m.Connectors, &topologyv1.Connector{Name: "spare", SmartHosts: []string{"[spare.example]"}, Disabled: true})
	f.set(showMethod, m)
	page := newRig(t, f).await(trust.RoleViewer, "/provider", "<h2>Gmail</h2>", ">accepting mail<", "None found in message tracking.", "No mail is queued for this connector",
		"Mail to any domain", "As scan@example.test, with a password", "No expiry date is set", "No daily limit is set").lacks("provider-direct", "/provider/test")
	gmail, spare, _ := strings.Cut(page.body, `id="provider-spare"`)
	reply{t: t, body: gmail}.has("<b>devices@example.test</b>", "Applications that authenticate keep their own sender.")
	reply{t: t, body: spare}.has("Smart host [spare.example]", ">disabled<", "keeps its own sender", "by its IP address").lacks("devices@", "Replace the secret")

	none := providerFake(t, `{kind: SMTPConnector, name: direct, spec: {addressSpaces: ["SMTP:*"]}}`)
	newRig(t, none).get(trust.RoleViewer, "/provider").is(http.StatusOK).has("No connector uses a provider").lacks("Daily quota")
}

func TestASignInIsNoProofOfSending(t *testing.T) {
	f := providerFake(t, plainSmartHost).set(topMethod, &trackingv1.TopResponse{}).set(doctorMethod, &doctorv1.ExamineResponse{
		Findings: []*doctorv1.Finding{{Code: doctor.SmartHostLogin, Result: doctor.Pass, Object: "SMTPConnector/out"}}})
	newRig(t, f).await(trust.RoleViewer, "/provider", "No mail was sent to this provider", "None found in message tracking.").lacks("state good")
}

func TestWhenMailLastLeft(t *testing.T) {
	toNode := departure("out", "TONODE", time.Minute)
	toNode.NextNode = "mail-2"
	some := []*trackingv1.Event{departure("out", "OLDER", 5*time.Hour), departure("out", "LAST", 3*time.Hour), departure("other", "OTHER", time.Hour), toNode}
	away := map[string]string{"mail-2": "timeout"}
	for want, m := range map[string]*trackingv1.SearchResponse{
		`href="/find/LAST"`:                      {Events: some},
		"unknown whether mail was sent since":    {Events: some, Missing: away},
		"unknown <small>The records of some":     {Missing: away},
		"unknown <small>The latest records of t": {Events: some[2:], Limited: true},
	} {
		m.Filtered = true
		newRig(t, providerFake(t, plainSmartHost).set(departuresMethod, m)).await(trust.RoleViewer, "/provider", want).lacks("None found")
	}
	down := providerFake(t, plainSmartHost).fail(departuresMethod, status.Error(codes.Unavailable, "down"))
	newRig(t, down).await(trust.RoleViewer, "/provider", "unknown <small>The request failed: down")

	quiet := providerFake(t, plainSmartHost)
	respond(quiet, departuresMethod, func(req *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error) {
		if req.GetHost() == "smtp.provider.example" {
			return &trackingv1.SearchResponse{Filtered: true, Events: some[:2]}, nil
		}
		return &trackingv1.SearchResponse{Filtered: true, Events: some[2:], Limited: true}, nil
	})
	newRig(t, quiet).await(trust.RoleViewer, "/provider", `href="/find/LAST"`)
}

func TestThePageSaysWhyMailIsHeld(t *testing.T) {
	hold := doctor.Holds("mail", []doctor.Hold{{Connector: "out", Text: "the provider refuses the password", Cure: "replace it", Reply: "535", All: true}})
	f := providerFake(t, plainSmartHost).set(doctorMethod, &doctorv1.ExamineResponse{Findings: doctor.Complete([]string{doctor.ProviderHold}, hold, "mail")}).
		set(queuesMethod, &queuev1.ListResponse{Queues: []*queuev1.Queue{
			{Connector: "out", Messages: 3, State: queuev1.State_STATE_RETRY, LastError: hostile, ConnectorFails: true}, {Connector: "other", Messages: 40}}})
	r := newRig(t, f)
	r.await(trust.RoleOperator, "/provider", "3 messages are queued.", "All mail for the smart host is deferred, because the provider refuses the password", "Retry the mail").isInert()
	r.await(trust.RoleViewer, "/provider", "This needs the role operator.").lacks("Retry the mail")

	silent := providerFake(t, plainSmartHost).set(queuesMethod, &queuev1.ListResponse{Missing: map[string]string{"mail-2": "timeout"}})
	newRig(t, silent).await(trust.RoleViewer, "/provider", "It is unknown whether mail is queued. "+notAllAnswered, "mail-2 did not answer").
		lacks("No mail is queued", "No daily limit", ">accepting mail<")
}

func TestWhoHasUsedTheQuota(t *testing.T) {
	const rest = "It is unknown who has used the rest."
	on := func(group string, used int64, clients ...*queuev1.ClientUse) *queuev1.ProviderAccount {
		return &queuev1.ProviderAccount{Name: "account scan", Group: group, MessagesPerDay: &queuev1.Allowance{Limit: 1000, Used: used}, Clients: clients}
	}
	show := func(accounts ...*queuev1.ProviderAccount) reply {
		f := providerFake(t, plainSmartHost).set(queuesMethod, &queuev1.ListResponse{Accounts: accounts})
		return newRig(t, f).await(trust.RoleViewer, "/provider", "account scan")
	}
	loop := &queuev1.ClientUse{Name: hostile, Filter: "account = shop", Messages: 450, Waiting: 7, HeldUntilUnixMs: time.Now().Add(time.Hour).UnixMilli()}
	show(on("", 900, loop), on("", 890, loop)).has("900 of 1,000 messages", "90%, its mail is deferred", "filter=account").isInert().lacks(rest)
	show(on("", 900, loop), on("", 900)).has("45%", rest) // a node of 0.6.0 names no clients
	show(on("", 900)).has("900 of 1,000 messages", rest)
	show(on("paris", 450, loop), on("oslo", 450, loop)).has("900 of 2,000 messages").lacks(rest)
}

func TestTheEndOfASecret(t *testing.T) {
	now := time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)
	for expires, want := range map[string]string{"": idle, "2027-02-28": bad, "2027-03-01": warning, "2027-03-20": warning, "2028-01-01": good} {
		if got := secretEnd(expires, now); got.Level != want || !strings.HasPrefix(got.Word, expires) {
			t.Errorf("a secret that ends on %q is %v, want %s", expires, got, want)
		}
	}
}

func TestTheStepsForASecretFitTheInstallation(t *testing.T) {
	for _, c := range []struct {
		at          container.Place
		file        string
		steps, note string
	}{
		{container.Place{}, "/etc/postroad/gmail.secret", ">sudoedit /etc/postroad/gmail.secret</pre>", ">sudo postroadctl"},
		{container.Place{Kind: container.Image}, "/var/lib/postroad/etc/gmail.secret", "restart the container", ">docker exec CONTAINER postroadctl"},
		{container.Place{Kind: container.Pod, Namespace: "post"}, "/run/secrets/postroad/provider/secret", ">kubectl -n post create secret generic provider",
			">kubectl -n post exec london-1 -c steward -- postroadctl"},
	} {
		r := newRig(t, providerFake(t, `{kind: SMTPConnector, name: out, spec: {preset: gmail, credentials: {user: a, passwordFile: `+c.file+`}}}`))
		r.console.cfg.Place = func() container.Place { return c.at }
		r.get(trust.RoleViewer, "/provider").has(c.steps, c.note+" patch SMTPConnector out credentials.expires=").lacks("`")
	}
}

func TestOnlyAnAdministratorSendsATestMessage(t *testing.T) {
	const target = "/provider/test"
	r := newRig(t, providerFake(t, plainSmartHost))
	id := mail.NewID(time.Now(), [10]byte{1})
	var sent []string
	var refusal error
	r.console.cfg.SendTest = func(_ context.Context, to mail.Address) (mail.ID, error) {
		sent = append(sent, to.String())
		return id, refusal
	}
	pat := url.Values{"to": {" pat@example.net "}}
	for _, role := range []trust.Role{trust.RoleViewer, trust.RoleHelpDesk, trust.RoleOperator} {
		r.post(role, target, pat).is(http.StatusForbidden)
	}
	for _, bad := range []string{"", "pat", "a@example.net, b@example.net", "a@example.net\r\nBcc: b@example.net", hostile} {
		r.post(trust.RoleAdmin, target, url.Values{"to": {bad}}).is(http.StatusBadRequest).has("not one mail address")
	}
	foreign := httptest.NewRequest(http.MethodPost, "http://localhost"+target, strings.NewReader(pat.Encode()))
	foreign.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	foreign.Header.Set("Sec-Fetch-Site", "cross-site")
	r.do(trust.RoleAdmin, foreign).is(http.StatusForbidden)
	r.get(trust.RoleAdmin, target+"?"+pat.Encode()).is(http.StatusOK)

	next := r.post(trust.RoleAdmin, target, pat).is(http.StatusSeeOther).header.Get("Location")
	r.get(trust.RoleAdmin, next).has(`href="/find/` + id.String() + `"`)
	if !slices.Equal(sent, []string{"pat@example.net"}) {
		t.Errorf("messages went to %q, want one to pat@example.net", sent)
	}
	refusal = errors.New("the disk is full")
	r.post(trust.RoleAdmin, target, pat).is(http.StatusConflict).has("has not accepted the message: the disk is full", `value="pat@example.net"`)
}

func TestATestOfOneConnectorIsNeverQueued(t *testing.T) {
	const target, method = "/provider/test", probev1.ProbeService_TestConnector_FullMethodName
	f := providerFake(t, plainSmartHost)
	respond(f, method, func(req *probev1.TestConnectorRequest) (*probev1.TestConnectorResponse, error) {
		return &probev1.TestConnectorResponse{Connector: req.GetConnector(), Accepted: req.GetSender() == "", Reason: hostile,
			Lines: []*probev1.Line{{Text: hostile}}}, nil
	})
	r := newRig(t, f)
	r.console.cfg.SendTest = func(context.Context, mail.Address) (mail.ID, error) {
		t.Error("the message has taken the usual route")
		return mail.ID{}, nil
	}
	form := func(connector, sender string) url.Values {
		return url.Values{"to": {"pat@example.net"}, "connector": {connector}, "sender": {sender}}
	}
	r.await(trust.RoleAdmin, "/provider", target+"?connector=out")
	r.get(trust.RoleAdmin, target+"?connector=gone").has(`value="gone" selected`, `value="out"`)
	r.post(trust.RoleOperator, target, form("out", "")).is(http.StatusForbidden)
	r.post(trust.RoleAdmin, target, form("out", "")).has("OK: ", "through the connector out").isInert()
	r.post(trust.RoleAdmin, target, form("out", "scan@mfp3.local")).has("FAILED: ", `value="out" selected`).lacks("OK: ")
	r.post(trust.RoleAdmin, target, form("out", "scan")).is(http.StatusBadRequest).has("not one mail address")
	r.post(trust.RoleAdmin, target, form("", "scan@mfp3.local")).is(http.StatusBadRequest).has("Choose a connector")
	f.fail(method, status.Error(codes.FailedPrecondition, "too old"))
	r.post(trust.RoleAdmin, target, form("out", "")).is(http.StatusConflict).has("could not be tested: too old")
}

func TestThePageShowsASenderPolicyInPlaceOfTheRule(t *testing.T) {
	f := providerFake(t, `{kind: SMTPConnector, name: out, spec: {smartHosts: ["[a.example]"], senderPolicy: {allow: ["@shop.example"]}}}`,
		`{kind: MailRule, name: one-sender, spec: {match: "connector = out", action: rewrite, addresses: [{to: devices@example.test}]}}`)
	newRig(t, f).await(trust.RoleViewer, "/provider", "The sender policy permits", "@shop.example", "devices@example.test").
		lacks("by the rule", "Each message keeps")
}

func TestAFindingShowsItsCommandsAsCode(t *testing.T) {
	hold := doctor.Holds("mail", []doctor.Hold{{Connector: "out", Text: "`a` fails", Reply: "535 `<script>`", All: true,
		Cure: "ask `b`, and run this command", Login: true, Command: "sudoedit /password"}})
	f := providerFake(t, plainSmartHost).set(doctorMethod, &doctorv1.ExamineResponse{Findings: doctor.Complete([]string{doctor.ProviderHold}, hold, "mail")})
	for _, page := range []string{"/", "/provider"} {
		newRig(t, f).await(trust.RoleAdmin, page, "<code>a</code> fails", "Ask <code>b</code>", "<code>&lt;script&gt;</code>", ">sudoedit /password</pre>").lacks("`")
	}
}
