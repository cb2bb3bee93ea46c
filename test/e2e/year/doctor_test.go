//go:build integration

package year

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/postroad/postroad/test/e2e/harness"
)

type finding struct {
	Code, Result, Object, Text, Cure, Paste string
	Nodes                                   []string
}

func (f finding) String() string {
	return fmt.Sprintf("%s %s %s on %v: %s\n\tCure: %s %s\n", f.Result, f.Code, f.Object, f.Nodes, f.Text, f.Cure, f.Paste)
}

// explains reports whether a finding names the fault as its cause.
func (f *fault) explains(found finding) bool {
	return slices.ContainsFunc(f.causes, func(cause string) bool {
		code, word, _ := strings.Cut(cause, " ")
		return code == found.Code && strings.Contains(fmt.Sprint(found.Object, found.Nodes, found.Text), word)
	})
}

func explained(faults []*fault, found finding) []*fault {
	return where(faults, func(f *fault) bool { return f.explains(found) })
}

// acceptedWarnings are those that this organisation has chosen to live with.
// provider-hold is a warning while one bridgehead sends for the other, which lasts for 15 minutes.
// link-degraded may follow any accident and outlasts it, so sick_test.go checks those links.
// etcd-outdated is true until the last host is upgraded. The layout with firewalls is too small to double everything.
func (w *world) acceptedWarnings() []string {
	return slices.Concat([]string{"internal-certificate", "mail-failed", "old-authority", "dkim-rotation", "provider-hold", "link-degraded"},
		when(w.frozen, "mail-frozen"), when(len(w.old) > 0, "etcd-outdated"),
		when(w.firewalls, "etcd-no-spare-vote", "backups-on-one-disk", "single-hub"))
}

// doctor returns the failures, and the warnings that are not accepted.
func (w *world) doctor() ([]finding, error) {
	all, err := w.allFindings()
	return where(all, w.isTrouble), err
}

func (w *world) isTrouble(f finding) bool {
	return f.Result == "RESULT_FAIL" || f.Result == "RESULT_WARN" && !slices.Contains(w.acceptedWarnings(), f.Code)
}

func (w *world) allFindings() ([]finding, error) {
	var report struct{ Findings []finding }
	err := w.ask("doctor", &report)
	found := where(report.Findings, w.isTrouble)
	if len(found) > 0 {
		w.note("doctor on %s: %.300s", w.asked, harness.OneLine(found[0].String()))
	}
	if err == nil && len(report.Findings) == 0 {
		err = errors.New("doctor has made no check")
	}
	return report.Findings, err
}

func (w *world) checkHealth() {
	w.t.Helper()
	w.eventually(func() error {
		found, err := w.doctor()
		if len(found) > 0 {
			return fmt.Errorf("nothing is broken, but doctor finds:\n%v", found)
		}
		return err
	})
}

// checkDiagnosis waits until doctor's first finding is a true cause, and a notice of a true cause stands.
func (w *world) checkDiagnosis() {
	visible := where(w.faults, func(f *fault) bool { return !f.hidden })
	w.eventually(func() error {
		all, err := w.allFindings()
		found := where(all, w.isTrouble)
		missed := len(found) == 0 && len(visible) > 0
		misled := len(found) > 0 && len(explained(w.faults, found[0])) == 0 && !w.leadsWithPacketLoss(all)
		if err == nil && (missed || misled) {
			return fmt.Errorf("the first finding of doctor on %s is no true cause:\n%v", w.asked, found)
		}
		return err
	})
	if !slices.ContainsFunc(visible, func(f *fault) bool { return !f.planned }) {
		return
	}
	w.awaitAlert(w.faults...)
}

// mend cures doctor's first finding again and again, until doctor has found every fault and finds no more.
func (w *world) mend(faults []*fault) {
	left := slices.Clone(faults)
	pasted := map[string]bool{}
	repair := func(some []*fault) {
		for _, f := range some {
			left = where(left, func(other *fault) bool { return other != f })
			if f.repair != nil {
				f.repair(w)
			}
		}
	}
	repair(where(faults, func(f *fault) bool { return f.hidden }))
	for {
		var found []finding
		w.eventually(func() (err error) {
			if found, err = w.doctor(); err != nil || len(found) == 0 && len(left) == 0 {
				return err
			}
			if len(found) == 0 {
				return fmt.Errorf("doctor misses %q", left[0].causes)
			}
			if first := found[0]; len(explained(left, first)) == 0 && (pasted[first.Code+first.Object] || len(explained(faults, first)) == 0) {
				return fmt.Errorf("the first finding of doctor on %s has outlived its cure, or is no true cause:\n%v", w.asked, found)
			}
			return nil
		})
		if len(found) == 0 {
			return
		}
		repair(explained(left, found[0]))
		w.paste(found[0])
		pasted[found[0].Code+found[0].Object] = true
	}
}

var serverName = regexp.MustCompile(`(paris|berlin|oslo|bastion)-\d`)

// paste types the commands of a cure, and answers their questions with yes. Their exit codes do not count, because some only show the fault.
func (w *world) paste(f finding) {
	w.note("curing %v", f)
	if f.Code == "mail-lost" { // This command stands in the text, because it is right only if the disk is gone.
		f.Paste = regexp.MustCompile("postroadctl [^`]*").FindString(f.Text) + " --yes"
	}
	for line := range strings.Lines(f.Paste) {
		if command, ok := strings.CutPrefix(line, "postroadctl "); ok {
			w.try("y\n", command)
		} else if !strings.HasPrefix(line, "sudoedit ") { // The repair of the fault does the typing in an editor.
			w.hosts[serverName.FindString(fmt.Sprint(f.Object, f.Nodes, w.asked))].pipe("y\n", line)
		}
	}
}
