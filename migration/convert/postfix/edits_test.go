package postfix

import (
	"regexp"
	"strings"
	"testing"

	"github.com/postroad/postroad/migration/convert"
)

// followCure makes the edit that a finding prints.
func followCure(t *testing.T, source string, f convert.Finding) string {
	quoted := regexp.MustCompile("`([^`]*)`").FindAllStringSubmatch(f.Cure, -1)
	switch {
	case strings.HasPrefix(f.Cure, "Add the line"):
		main, others, _ := strings.Cut(source+"-- end --\n", "-- ")
		return main + quoted[0][1] + "\n-- " + others
	case strings.Contains(f.Cure, "with the IP addresses that `getent ahosts "):
		return strings.Replace(source, quoted[0][1], "192.0.2.7", 1)
	case strings.Contains(f.Cure, "master.cf, replace"):
		return strings.Replace(source, quoted[0][1], quoted[1][1], 1)
	case strings.Contains(f.Cure, "Delete the entry") && strings.HasSuffix(f.Setting, ", line 2"):
		return regexp.MustCompile(`(?m)^/.*\n`).ReplaceAllString(source, "")
	}
	t.Fatalf("%s has a cure that is no exact edit: %s", f.Setting, f.Cure)
	return ""
}

func TestPrintedEditsMakeTheConversionComplete(t *testing.T) {
	const named = "mynetworks = 10.0.0.0/24 app.example.test\n"
	for name, source := range map[string]string{
		"soft_bounce":                 "soft_bounce = yes",
		"soft_bounce in each file":    "soft_bounce = yes\n-- master.cf --\nsmtp unix - - n - - smtp\nsmtp inet n - n - - smtpd -o soft_bounce=yes",
		"soft_bounce when sending":    "-- master.cf --\nsmtp unix - - n - - smtp -o soft_bounce=yes\nsmtp inet n - n - - smtpd",
		"another domain for headers":  "remote_header_rewrite_domain = domain.invalid",
		"a name without a domain":     "mynetworks = 10.0.0.0/24 printer",
		"a name that is excluded":     "mynetworks = !guest.example.test 192.0.2.0/24",
		"a name after an exclusion":   "mynetworks = !10.0.0.1 app.example.test",
		"a name without subdomains":   named + "parent_domain_matches_subdomains =",
		"a name and a rate limit":     named + "smtpd_client_message_rate_limit = 30",
		"a name and listed clients":   named + "smtpd_client_restrictions = check_client_access inline:{10=OK}, reject",
		"a name for one sender":       named + "smtpd_sender_restrictions = check_sender_access inline:{a@example.test=permit_mynetworks}",
		"text for another field name": "header_checks = regexp:/etc/postfix/checks\n-- checks --\n# old\n/^X-Old:(.*)/ REPLACE X-New:$1",
	} {
		t.Run(name, func(t *testing.T) {
			source = usual + source + "\n"
			before := converted(t, folderOf(t, source))
			if missing(before) == nil {
				t.Fatalf("nothing is missing:\n%s", before.Report())
			}
			for _, f := range before.Findings {
				if f.Verdict == convert.NotPossible {
					source = followCure(t, source, f)
				}
			}
			if after := converted(t, folderOf(t, source)); missing(after) != nil {
				t.Errorf("after the edit:\n%s\n%s", source, after.Report())
			}
		})
	}
}

func TestRemoteDomainThatIsMyorigin(t *testing.T) {
	r := converted(t, folderOf(t, usual+"myorigin = example.test\nremote_header_rewrite_domain = Example.test\n"))
	if missing(r) != nil || !strings.Contains(r.Report(), "remote_header_rewrite_domain → oldDevices") {
		t.Error(r.Report())
	}
}

func TestReplaceWithTheNameInAGroup(t *testing.T) {
	for entry, want := range map[string]string{
		`/^(From:.*)<.*>/ REPLACE $1<a@example.test>`:         `{replace: From, pattern: ^(.*)<.*>, value: "${1}<a@example.test>"}`,
		`/(^Subject: .*)$/ REPLACE $1 [scan]`:                 `{replace: Subject, pattern: ^(.*)$, value: "${1} [scan]"}`,
		`/^(Subject:\s*)(.*)/ REPLACE ${1}[scan] $2`:          `{replace: Subject, pattern: ^()(.*), value: "${1}[scan] ${2}"}`,
		`/^From:([^<]*)<.*>/ REPLACE From:$1<a@example.test>`: `value: "${1}<a@example.test>"}`,
		`/^(To: a|Cc: b)(.*)/ REPLACE $1$2`:                   "",
		`/^(To: a.)?(.*)/ REPLACE $1$2`:                       "",
	} {
		r := converted(t, folderOf(t, usual+"header_checks = pcre:/etc/postfix/checks\n-- checks --\n"+entry+"\n"))
		if !strings.Contains(r.File(), want) || (missing(r) == nil) != (want != "") {
			t.Errorf("%s: expected %q in:\n%s", entry, want, r.File())
		}
	}
}
