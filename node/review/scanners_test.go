package review

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory/document"
)

func mailRule(name, fields string) string { return objectLine("MailRule", name, fields) }

func scanOf(match string) string {
	return mailRule("scan", `match: "`+match+`", action: redirect, to: "10.0.0.9:10024"`)
}

func returnAs(kind, port string) string {
	return groupListener(kind, `preset: relay, bindings: [":`+port+`"], relay: {networks: [10.0.0.9], scanner: `+kind+`}`)
}

func departureRule(name, match string) string {
	return mailRule(name, `match: "`+match+`", action: rewrite, stage: departure, addresses: [{to: devices@example.test}]`)
}

func scannedSite() string {
	return groupMX("relay: {networks: [10.1.0.0/16]}") +
		objectLine("SMTPConnector", "internet", `routingGroup: paris, localBridgeheads: [b], addressSpaces: ["*"], smartHosts: [smtp.provider.test]`)
}

func scanWarnings(t *testing.T, before, after string) string {
	t.Helper()
	return strings.Join(Report{Warnings: only(t, (*comparison).scannedMail, accessChange(t, before, after))}.Texts(), "\n")
}

func TestWhatMailLosesAtAScanner(t *testing.T) {
	const (
		withoutENVID = ", unless the scanner offers DSN"
		always       = ", because the scanner takes the place"
		untrusted    = ", because it returns as inbound mail"
	)
	inbound, outbound := returnAs("inbound", "10025"), returnAs("outbound", "10026")
	own := scanOf("submitter = user or submitter = relay")
	printer := departureRule("printer", "client = 10.1.0.7 and connector = internet")
	arrival := mailRule("desk", "match: client = 10.1.0.7, action: rewrite, addresses: [{to: scans@example.test}], reportsTo: desk@example.test")
	shop := objectLine("Account", "shop", "sendAs: [orders@example.test], password: shop-Tr0ub4dor") + groupListener("submission", "preset: submission")
	program := objectLine("Server", "c", "routingGroup: paris, fqdn: c.example.test, localSenders: [{user: spamd, sendAs: ['*'], scanner: outbound}]") +
		mailRule("scan", `match: submitter = relay, action: redirect, to: "unix:/run/filter", servers: [c]`)
	for name, c := range map[string]struct{ objects, want string }{
		"client":             {own + outbound + printer, "MailRule/printer" + withoutENVID},
		"both ports":         {own + inbound + outbound + printer, "MailRule/printer" + withoutENVID},
		"virtual server":     {own + outbound + departureRule("r", "virtualserver = mx"), "MailRule/r" + withoutENVID},
		"client and header":  {own + outbound + departureRule("r", "client = 10.1.0.7 and header.Subject ~ scan*"), "MailRule/r" + withoutENVID},
		"client and sender":  {own + outbound + departureRule("r", "client = 10.1.0.7 and sender = @mfp.local"), "MailRule/r" + withoutENVID},
		"exempt client":      {own + outbound + departureRule("r", "client != 10.1.0.7"), "its exemption from MailRule/r" + withoutENVID},
		"reportsTo":          {own + outbound + arrival, "the reportsTo of MailRule/desk" + withoutENVID},
		"only small mail":    {scanOf("submitter = relay and size < 5M") + outbound + printer, "MailRule/printer" + withoutENVID},
		"scanner by name":    {strings.Replace(own, "10.0.0.9", "amavis.example.test", 1) + outbound + printer, "MailRule/printer" + withoutENVID},
		"submitter":          {own + outbound + departureRule("r", "submitter = relay"), "MailRule/r" + always},
		"local program":      {scanOf("submitter = local") + outbound + departureRule("r", "submitter = local"), "MailRule/r" + always},
		"account":            {own + outbound + shop + departureRule("r", "account = shop"), "MailRule/r" + always},
		"exempt users":       {own + outbound + shop + departureRule("r", "submitter != user"), "its exemption from MailRule/r" + always},
		"filter by sendmail": {program + printer, "MailRule/printer" + always},
		"inbound":            {own + inbound + departureRule("r", "connector = internet"), "MailRule/r" + untrusted},
		"users at a policy": {own + outbound + shop + objectLine("SMTPConnector", "ses", `routingGroup: paris, localBridgeheads: [a], addressSpaces: [partner.test], `+
			`preset: amazon-ses, region: eu-west-1, credentials: {user: AKIA, passwordFile: /p}, senderPolicy: {replaceWith: devices@example.test}`),
			"its exemption from the senderPolicy of SMTPConnector/ses" + always},

		"milter":               {groupListener("other", `bindings: [":26"], relay: {networks: [10.1.0.7]}, milters: [{name: m, address: "inet:10.0.0.9:11332"}]`) + printer, ""},
		"only strangers":       {scanOf("submitter = stranger and destination != inside") + inbound + printer + arrival, ""},
		"only users":           {scanOf("submitter = user") + outbound + shop + printer + arrival, ""},
		"other clients":        {scanOf("client = 10.1.9.0/24") + outbound + printer + arrival, ""},
		"other virtual server": {scanOf("virtualserver = submission") + outbound + shop + printer, ""},
		"only mailboxes":       {scanOf("submitter = relay and destination = local") + outbound + printer, ""},
		"printer left out":     {scanOf("submitter = relay and client != 10.1.0.7") + outbound + printer + arrival, ""},
		"an earlier rule":      {own + outbound + printer + mailRule("a", "match: client = 10.1.0.7, action: redirect, to: 'connector:internet'"), ""},
		"client cannot relay":  {own + outbound + departureRule("r", "client = 10.7.0.7"), ""},
		"all mail":             {own + outbound + shop + departureRule("r", "connector = internet"), ""},
		"by sender":            {own + outbound + departureRule("r", "sender = scan@mfp.local"), ""},
		"no users":             {own + outbound + departureRule("r", "submitter != user"), ""},
		"arrival":              {own + outbound + strings.Replace(arrival, ", reportsTo: desk@example.test", "", 1), ""},
		"for the scanner":      {own + outbound + departureRule("r", "submitter = scanner") + departureRule("s", "virtualserver = outbound"), ""},
		"covers the scanner":   {own + outbound + departureRule("r", "client = 10.0.0.0/8"), ""},
		"expired":              {strings.Replace(own, "action", "expires: '2020-01-01T00:00:00Z', action", 1) + outbound + printer, ""},
		"no scanner's host":    {strings.Replace(own, "10.0.0.9", "10.0.0.10", 1) + outbound + printer, ""},
		"another named host": {scanOf("submitter = stranger") + inbound + printer +
			mailRule("archive", `match: client = 10.1.0.7, action: redirect, to: "archive.example.test:25"`), ""},
	} {
		got := scanWarnings(t, scannedSite(), scannedSite()+c.objects)
		fits := strings.HasPrefix(got, "MailRule/scan: your clients' mail that this rule sends to a scanner loses "+c.want) && !strings.Contains(got, "\n")
		if c.want == "" && got != "" || c.want != "" && !fits {
			t.Errorf("%s: want %q, got:\n%s", name, c.want, got)
		}
	}
}

func TestAdviceToStopScanningClientsEndsTheWarning(t *testing.T) {
	rest := scannedSite() + returnAs("inbound", "10025") + departureRule("r", "connector = internet")
	const stop = "or stop scanning your clients' mail with `postroadctl "
	if got := scanWarnings(t, rest, rest+scanOf("submitter = user or submitter = relay")); !strings.HasSuffix(got, stop+"delete MailRule scan`") {
		t.Errorf("a rule for clients alone gives %q", got)
	}
	for _, match := range []string{"submitter = relay or submitter = stranger", "client = 10.1.0.7 or submitter = user", "submitter != scanner"} {
		got := scanWarnings(t, rest, rest+scanOf(match))
		_, advised, found := strings.Cut(got, stop+"patch MailRule scan 'match=")
		advised = strings.TrimSuffix(advised, "'`")
		if !found || advised != "("+match+") and submitter = stranger" {
			t.Errorf("%s gives %q", match, got)
		} else if left := scanWarnings(t, rest, rest+scanOf(advised)); left != "" {
			t.Errorf("%s leaves %q", advised, left)
		}
	}
}

func TestOnlyALostReportsToBringsAdviceOnTheStage(t *testing.T) {
	const advice = "give it `stage: departure` too"
	scanned := scannedSite() + scanOf("submitter = relay") + returnAs("outbound", "10026")
	const desk = "match: sender = scan@mfp.local, action: rewrite, addresses: [{to: scans@example.test}], reportsTo: desk@example.test"
	if got := scanWarnings(t, scanned, scanned+mailRule("desk", desk)); !strings.HasSuffix(got, advice) {
		t.Errorf("an arrival rule by sender gives %q", got)
	}
	if got := scanWarnings(t, scanned, scanned+mailRule("desk", desk+", stage: departure")); got != "" {
		t.Errorf("the advice leaves %q", got)
	}
	if got := scanWarnings(t, scanned, scanned+departureRule("r", "client = 10.1.0.7")); got == "" || strings.Contains(got, advice) {
		t.Errorf("a departure rule gives %q", got)
	}
}

func TestTheChangeThatCompletesTheCombinationWarns(t *testing.T) {
	parts := []string{scanOf("submitter = relay"), returnAs("outbound", "10026"), departureRule("printer", "client = 10.7.0.7"),
		objectLine("Device", "printer", "addresses: [10.7.0.7], virtualServers: [mx]")}
	all := scannedSite() + strings.Join(parts, "")
	for _, last := range parts {
		if got := scanWarnings(t, strings.Replace(all, last, "", 1), all); !strings.Contains(got, "loses MailRule/printer,") {
			t.Errorf("adding %sgives %q", last, got)
		}
		if got := scanWarnings(t, all, strings.Replace(all, last, "", 1)); got != "" {
			t.Errorf("deleting %sgives %q", last, got)
		}
	}
	for _, later := range []string{departureRule("other", "sender = a@example.test"), objectLine("Device", "fax", "addresses: [10.7.0.8], virtualServers: [mx]"),
		objectLine("Server", "c", "routingGroup: paris, fqdn: c.example.test")} {
		if got := scanWarnings(t, all, all+later); got != "" {
			t.Errorf("adding %sgives %q", later, got)
		}
	}
	objs, err := document.DecodeYAML(strings.NewReader(strings.ReplaceAll(strings.TrimSpace(site+all), "\n", "\n---\n")), "test")
	if got := fmt.Sprint(First(t.Context(), objs)); err != nil || !strings.Contains(got, "loses MailRule/printer,") {
		t.Errorf("a first configuration gives %s (%v)", got, err)
	}
}

// Bound on the messages that the review of scanners makes up.
func TestManyRulesBehindAScannerAreSampled(t *testing.T) {
	rules := scanOf("submitter = relay") + returnAs("outbound", "10026")
	for i := range 200 {
		rules += departureRule(fmt.Sprint("r", i), fmt.Sprintf("client = 10.1.0.%d and sender != a%[1]d@example.test and recipient != b%[1]d@partner.test", i))
	}
	if got := scanWarnings(t, scannedSite(), scannedSite()+rules); !strings.Contains(got, " more, unless") || !strings.Contains(got, "a sample of the clients") {
		t.Errorf("got:\n%s", got)
	}
}

// Departure rules apply after a scanner, but still limit the senders of the clients before it.
func TestDepartureRuleLimitsClientsBeforeAScanner(t *testing.T) {
	stored := objects{}
	stored.apply(t, relay+`
{kind: VirtualServer, name: smtp, spec: {server: mail, bindings: [':25'], relay: {networks: [10.0.0.0/8]}}}
{kind: VirtualServer, name: back, spec: {server: mail, bindings: ['127.0.0.1:10025'], relay: {networks: [127.0.0.1], scanner: outbound}}}
{kind: MailRule, name: scan, spec: {match: submitter != scanner, action: redirect, to: '127.0.0.1:10024'}}
{kind: MailRule, name: one, spec: {stage: departure, action: rewrite, addresses: [{to: devices@example.test}]}}`)
	changes := stored.apply(t, "delete MailRule one")
	got := fmt.Sprint(Of(t.Context(), Request{Stored: stored.inMemory(), Changes: changes}).Warnings)
	if !strings.Contains(got, "VirtualServer/smtp that do not sign in send as any address") {
		t.Error(got)
	}
}
