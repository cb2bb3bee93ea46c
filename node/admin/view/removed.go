package view

import (
	"fmt"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
)

// maxRemovedHosts is how many removed hosts a text names. A cluster that scales may have hundreds.
const maxRemovedHosts = 10

// Untracked has a line for each removed host whose tracking events a search lacks.
func Untracked(hosts []*handoverv1.RemovedHost) string {
	lines := removedHosts(hosts, func(*handoverv1.RemovedHost) string { return "so its tracking events were not searched" })
	return strings.Join(append(lines, ""), "\n")
}

// uncounted has a sentence for each removed host whose counts or records a report lacks.
func uncounted(hosts []*handoverv1.RemovedHost, what string) []string {
	return removedHosts(hosts, func(h *handoverv1.RemovedHost) string {
		if h.GetPartial() {
			return "and some of its " + what + " are missing"
		}
		return "and its " + what + " are missing"
	})
}

// removedHosts names the latest hosts.
func removedHosts(hosts []*handoverv1.RemovedHost, effect func(*handoverv1.RemovedHost) string) (lines []string) {
	earlier := max(len(hosts)-maxRemovedHosts, 0)
	for _, h := range hosts[earlier:] {
		at := time.UnixMilli(h.GetRemovedUnixMs()).Format("2006-01-02 15:04 MST")
		lines = append(lines, fmt.Sprintf("The host %s was removed on %s, %s.", OneLine(h.GetName()), at, effect(h)))
	}
	if earlier > 0 {
		lines = append(lines, fmt.Sprintf("The same applies to %s removed earlier.", syntax.Count(earlier, "host")))
	}
	return lines
}
