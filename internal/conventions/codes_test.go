package conventions

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail/codes"
)

// provokedBy has tests that bring about the situation of each status code.
var provokedBy = map[string][]string{
	"5.0.0":  {"deliver.TestCodesPassThrough/5.0.0"},
	"5.1.0":  {"categorize.TestTemporaryErrors", "queue.TestGivenUpWithTheTrouble/an unknown kind"},
	"5.1.1":  {"categorize.TestResolve/unknown in our domain", "vserver.TestStranger"},
	"5.1.2":  {"resolve.TestMX/gone.example"},
	"5.1.3":  {"vserver.TestOpenRelayTricks/bang", "deliver.TestPlan"},
	"5.1.4":  {"directory.TestValidate/address of another", "deliver.TestCodesPassThrough/5.1.4"},
	"5.1.6":  {"categorize.TestTemporaryErrors", "queue.TestGivenUpWithTheTrouble/a missing home"},
	"5.1.7":  {"smtpd/paths.txt", "deliver.TestPlan/line end in the sender"},
	"5.1.10": {"resolve.TestMX/null.example"},
	"5.2.1":  {"local.TestStoreFailed", "queue.TestGivenUpWithTheTrouble/a closed mailbox"},
	"5.2.2":  {"local.TestQuotaByMessages", "local.TestFullWithoutCounting"},
	"5.2.3":  {"submit.TestRefusals/too large", "route.TestHop"},
	"5.2.4":  {"categorize.TestResolve/empty group"},
	"4.3.1":  {"vserver.TestBackPressure", "submit.TestStorageFailures"},
	"4.3.2":  {"vserver.TestDrained", "vserver.TestStartPauseStop"},
	"5.3.2":  {"deliver.TestGreetingsThatRefuse"},
	"5.3.3":  {"deliver.TestCodesPassThrough/5.3.3", "deliver.TestOnward"},
	"5.3.5":  {"resolve.TestMX/mine.example", "deliver.TestHello/is ourselves"},
	"5.4.0":  {"deliver.TestUnknownSmartHost"},
	"4.4.1":  {"queue.TestDelayNoticeAndExpiration", "queue.TestGivenUpWithTheTrouble/a silent host"},
	"4.4.2":  {"queue.TestBrokenConnection", "deliver.TestSilence"},
	"4.4.3":  {"resolve.TestMX/silent.example"},
	"4.4.4":  {"queue.TestReportsOfTheUntried/no path", "queue.TestGivenUpWithTheTrouble/no path"},
	"5.4.4":  {"route.TestHop", "queue.TestFailures/no route"},
	"4.4.5":  {"queue.TestReportsOfTheUntried/no connection"},
	"4.4.6":  {"queue.TestReturnedMailIsLate"},
	"5.4.6":  {"categorize.TestResolve/loop of redirections", "submit.TestRefusals/hop count"},
	"4.4.7":  {"queue.TestDelayNoticeAndExpiration", "queue.TestGivenUpWithTheTrouble/greylisting"},
	"5.4.8":  {"categorize.TestResolve/at the name of a server", "directory.TestValidate/fqdn is a policy domain"},
	"5.5.0":  {"deliver.TestHello/not SMTP"},
	"5.5.2":  {"deliver.TestCodesPassThrough/5.5.2", "deliver.TestBadPeers"},
	"5.5.3":  {"categorize.TestRecipientLimit"},
	"5.6.3":  {"deliver.TestOnward/8bit-signed"},
	"5.6.7":  {"deliver.TestPlan"},
	"5.6.9":  {"deliver.TestPlan"},
	"5.7.1":  {"vserver.TestStranger", "vserver.TestRecipientFilter"},
	"5.7.26": {"vserver.TestSenderAuthenticationActs"},
	"5.7.27": {"vserver.TestSenderWithoutMail"},
	"5.7.30": {"deliver.TestRequireTLS"},
}

func TestEachStatusCodeOfExchangeHasATest(t *testing.T) {
	atTop(t)
	for _, c := range codes.All() {
		if c.InExchange && len(provokedBy[c.Status.String()]) == 0 {
			t.Errorf("no test is named for %s", c.Status)
		}
	}
	tests := testSources(t)
	for code, names := range provokedBy {
		for _, name := range names {
			if err := tests.find(name); err != nil {
				t.Errorf("%s: %v", code, err)
			}
		}
	}
}

// Postroad gives each status code of Exchange 2000 somewhere, except those that the page attributes
// to other hosts.
func TestCodesAreGiven(t *testing.T) {
	atTop(t)
	declared := regexp.MustCompile(`(Status\w+)\s*= Status\{(\d), (\d), (\d+)\}`)
	text, err := os.ReadFile("node/mail/status.go")
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]string{}
	for _, m := range declared.FindAllStringSubmatch(string(text), -1) {
		names[m[2]+"."+m[3]+"."+m[4]] = m[1]
	}
	// 5.0.0 is what mail.FromReply makes of a reply without a code.
	exempt := []string{"5.0.0"}
	all := goSources(t)
	for _, c := range codes.All() {
		s := c.Status.String()
		foreign := strings.HasPrefix(c.Here, "Never by Postroad") || strings.HasPrefix(c.Here, "Postroad passes the code on when another host replies with it. A host")
		if !c.InExchange || foreign || slices.Contains(exempt, s) {
			continue
		}
		name := names[s]
		if name == "" && (s == "5.2.1" || s == "5.4.0") { // The mail waits.
			name = names["4"+s[1:]]
		}
		if name == "" || !strings.Contains(all, "mail."+name) {
			t.Errorf("%s (%s) is given nowhere", s, name)
		}
	}
}
