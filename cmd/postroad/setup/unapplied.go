package setup

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/container"
)

// maxReason keeps a file with a thousand mistakes out of findings and notices. The log has them all.
const maxReason = 1000

// noteUnapplied tells the log and doctor why a file or a flag is not applied. A nil error takes that back.
func (h *Host) noteUnapplied(source string, why error, cure string) {
	if h.tellDoctor(source, why, cure) {
		fmt.Fprintf(h.Log, "ERROR: %s is not applied, and the host runs with its earlier configuration:\n%v\n%s\n", source, why, cure)
	}
}

// tellDoctor is noteUnapplied without the log. It reports whether the error is a new one.
func (h *Host) tellDoctor(source string, why error, cure string) (isNew bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := slices.DeleteFunc(slices.Clone(h.unapplied), func(u container.Unapplied) bool { return u.Source == source })
	if why != nil {
		reason := strings.ReplaceAll(why.Error(), "\n", "; ")
		if len(reason) > maxReason {
			reason = strings.ToValidUTF8(reason[:maxReason], "") + " (the container's log has the rest)"
		}
		u := container.Unapplied{Source: source, Reason: reason, Cure: cure}
		if slices.Contains(h.unapplied, u) {
			return false
		}
		all = append(all, u)
	} else if len(all) == len(h.unapplied) {
		return false
	}
	text, _ := json.Marshal(all) // it has only strings
	if err := h.write(container.UnappliedFile, text); err != nil {
		fmt.Fprintln(h.Log, "ERROR: doctor cannot be told what is not applied:", err)
	} else {
		h.unapplied = all
	}
	return why != nil
}

// forgetReports deletes what an earlier run has reported, because this run tries all of it again.
func (h *Host) forgetReports() error {
	if !exists(h.etc(container.UnappliedFile)) {
		return nil
	}
	return os.Remove(h.etc(container.UnappliedFile))
}
