package doctor

import (
	"regexp"
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// FilterIgnored is the code of the check that finds nodes which are too old for their mail filters.
const FilterIgnored = "filter-ignored"

// beforeFilters matches the releases that know neither checks nor filters behind a socket.
var beforeFilters = regexp.MustCompile(`^v?0\.([0-3]\.\d+|4\.0)$`)

// ignoredFilters reports the settings that an older node skips, and so lets mail pass that should be refused or scanned.
func (c ClusterFacts) ignoredFilters() (found []Finding) {
	for _, n := range c.Nodes {
		if !beforeFilters.MatchString(n.GetVersion()) {
			continue
		}
		for _, o := range slices.Concat(c.Servers, c.Filters) {
			if effect := filterIgnoredBy(n.GetName(), o); effect != "" {
				found = append(found, Finding{Code: FilterIgnored, Result: Warn, Nodes: []string{n.GetName()}, Object: directory.KeyOf(o).String(),
					Text: "The node's version is too old for " + effect + ".", Cure: "Upgrade the package on its host."})
			}
		}
	}
	return Shortened(found)
}

// filterIgnoredBy names the setting of an object that an older node ignores, and the result. It is empty if there is none.
func filterIgnoredBy(node string, o *directoryv1.Object) string {
	switch rule, listener := o.GetMailRule(), o.GetVirtualServer(); {
	case directory.IsSocket(rule.GetTo()) && (len(rule.GetServers()) == 0 || slices.Contains(rule.GetServers(), node)):
		return "a redirect to a socket, so it delivers the mail unfiltered"
	case len(listener.GetChecks()) > 0 && listener.GetServer() == node:
		return "checks, so it accepts the mail that they would refuse"
	case o.GetMetadata().GetName() == node && directory.HasLocalScanner(o.GetServer()):
		return "scanner in localSenders, so it trusts the mail that the filter hands back like a local user's own"
	}
	return ""
}
