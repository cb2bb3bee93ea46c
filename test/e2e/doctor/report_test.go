//go:build integration

package doctor

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/test/e2e/harness"
)

const (
	fail = "RESULT_FAIL"
	warn = "RESULT_WARN"
)

// finding is read from the JSON output, as a script would read it.
type finding struct {
	Code, Result, Object, Text, Cure, Paste string
	Nodes                                   []string
	CausedBy                                string `json:"caused_by"`
}

func (f finding) String() string {
	return fmt.Sprintf("%s %s %s on %v, caused by %q\n\t%s\n\tCure: %s\n\t%s\n", f.Result, f.Code, f.Object, f.Nodes, f.CausedBy, f.Text, f.Cure, f.Paste)
}

// byHand are the warnings that every installation by hand has until it is adopted, and those of hosts
// that share the CA's folder and one gateway. Other packages test them.
var byHand = []string{"no-channel", "no-issuer", "no-recovery-key", "not-strict", "ca-key-on-host", "single-exit"}

// faults returns the other failures and warnings in doctor's output, in their order. It checks what holds
// for every run: the exit code is 1 exactly if a check fails, and every fault has a cure.
func faults(t *testing.T, r harness.Result) []finding {
	t.Helper()
	var report struct{ Findings []finding }
	if err := json.Unmarshal([]byte(r.Stdout), &report); err != nil || len(report.Findings) == 0 {
		t.Fatalf("no findings (%v), exit code %d:\n%s%s", err, r.Code, r.Stdout, r.Stderr)
	}
	found := slices.DeleteFunc(report.Findings, func(f finding) bool {
		return f.Result != fail && f.Result != warn || f.Result == warn && slices.Contains(byHand, f.Code)
	})
	code := 0
	for _, f := range found {
		if f.Result == fail {
			code = 1
		}
		if f.Text == "" || f.Cure == "" {
			t.Fatalf("a finding lacks its text or its cure:\n%v", f)
		}
	}
	if r.Code != code {
		t.Fatalf("the exit code is %d, want %d:\n%v%s", r.Code, code, found, r.Stderr)
	}
	return found
}

// doctor asks again if a busy machine has used up the command's time. A fault that always takes too long still fails.
func (s *site) doctor(flags ...string) []finding {
	s.t.Helper()
	var r harness.Result
	s.eventually(func() error {
		r = s.ctl(append([]string{"doctor", "-o", "json"}, flags...)...)
		if r.Stdout == "" && strings.Contains(r.Stderr, "no answer in time") {
			return r.Err()
		}
		return nil
	})
	return faults(s.t, r)
}

// causes leaves out the findings that doctor lists as effects of others.
func causes(found []finding) []finding {
	return slices.DeleteFunc(slices.Clone(found), func(f finding) bool { return f.CausedBy != "" })
}

// well waits until doctor has neither a failure nor a warning.
func (s *site) well() {
	s.t.Helper()
	s.eventually(func() error {
		if found := s.doctor(); len(found) > 0 {
			return fmt.Errorf("doctor still finds:\n%v", found)
		}
		return nil
	})
}

// pasteRecords puts the records of a cure into DNS, in place of those with that name and type.
func pasteRecords(s *site, f finding) {
	s.t.Helper()
	all := records(f.Paste)
	if len(all) == 0 || len(all) != strings.Count(strings.TrimSpace(f.Paste), "\n")+1 {
		s.t.Fatalf("the cure is not a part of a zone file:\n%v", f)
	}
	for _, rr := range all {
		h := rr.Header()
		set := slices.DeleteFunc(slices.Clone(all), func(o dns.RR) bool { return o.Header().Name != h.Name || o.Header().Rrtype != h.Rrtype })
		s.replaceForNow(h.Name, h.Rrtype, set...)
	}
}

// terminal stands in for the parts of a Debian host that the hosts of the test lack: systemd, an
// administrator at the editor and at a question, and the package's path of node.yaml.
const terminal = `
systemctl() { echo "$2" >>services; }
EDITOR=type_password; type_password() { echo '%s' >"$1"; }
postroad() { if [ "$1" = doctor ]; then command postroad doctor --config %s.yaml; else command postroad "$@"; fi; }
echo y | { %s
}`

// pasteCommands runs the lines of a cure in a shell on the host that the finding is about.
func pasteCommands(s *site, f finding) {
	s.t.Helper()
	if f.Paste == "" {
		s.t.Fatalf("the cure has nothing to paste:\n%v", f)
	}
	host := append(f.Nodes, s.nodes[0])[0]
	if member, ok := strings.CutPrefix(f.Object, "etcd "); ok {
		host = member
	}
	s.write("services", "")
	s.on(host, fmt.Sprintf(terminal, password, host, f.Paste)).OK(s.t)
	for _, service := range strings.Fields(harness.ReadFile(s.t, s.path("services"))) {
		switch service + " on " + host {
		case "postroad on " + host:
			s.restart(host)
		case "postroad-etcd on " + host:
			s.restart("etcd-" + host)
		case "rspamd on mail":
			s.host[host].Visit(s.t, s.rspamd.Start)
		case "dovecot on mail":
			s.host[host].Visit(s.t, s.logins.Start)
		case "dovecot on paris-1":
			s.host[host].Visit(s.t, s.mailboxes.Start)
		default:
			s.t.Fatalf("the host %s has no service %s", host, service)
		}
	}
}

// pasteFields runs the command of a cure, which must change the object that the finding names.
func pasteFields(s *site, f finding) {
	s.t.Helper()
	harness.Has(s.t, f.Paste, "postroadctl patch "+strings.Replace(f.Object, "/", " ", 1)+" ")
	harness.Has(s.t, s.on(append(f.Nodes, s.nodes[0])[0], f.Paste).OK(s.t).Stdout, f.Object+" changed")
}

// lookThenRepair is for a cure whose command only shows where the fault is.
func lookThenRepair(shows string) func(*site, finding) {
	return func(s *site, f finding) {
		s.t.Helper()
		if out := s.on(f.Nodes[0], f.Paste).OK(s.t).Stdout; !strings.Contains(out, shows) {
			s.t.Errorf("%s does not show %q:\n%s", f.Paste, shows, out)
		}
		s.repair()
	}
}
