package view

import (
	"fmt"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
)

// maxRemovedHosts is how many removed hosts a text names. A cluster that scales may have hundreds.
const maxRemovedHosts = 10

// Untracked has a line for each removed host whose tracking events a search lacks.
func Untracked(hosts []*handoverv1.RemovedHost) string {
	return removedHosts(hosts, func(*handoverv1.RemovedHost) string { return "so its tracking events were not searched" })
}

// Uncounted has a line for each removed host whose counts or records a report lacks.
func Uncounted(hosts []*handoverv1.RemovedHost, what string) string {
	return removedHosts(hosts, func(h *handoverv1.RemovedHost) string {
		if h.GetPartial() {
			return "and some of its " + what + " are missing here"
		}
		return "and its " + what + " are missing here"
	})
}

// removedHosts names the latest hosts.
func removedHosts(hosts []*handoverv1.RemovedHost, effect func(*handoverv1.RemovedHost) string) (text string) {
	earlier := max(len(hosts)-maxRemovedHosts, 0)
	for _, h := range hosts[earlier:] {
		text += fmt.Sprintf("%s was removed on %s, %s\n", OneLine(h.GetName()), time.UnixMilli(h.GetRemovedUnixMs()).Format("2006-01-02 15:04 MST"), effect(h))
	}
	if earlier > 0 {
		text += fmt.Sprintf("the same applies to %s removed before these\n", syntax.Count(earlier, "host"))
	}
	return text
}
