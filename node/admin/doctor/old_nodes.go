package doctor

import (
	"slices"

	"github.com/postroad/postroad/internal/lazyregexp"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// FilterIgnored is the code of the check that finds nodes which are too old for their mail filters.
const FilterIgnored = "filter-ignored"

// beforeFilters matches the releases that know neither checks nor filters behind a socket. Without a tag, they name their commit.
var beforeFilters = lazyregexp.New(`^(v?0\.([0-3]\.\d+|4\.0)$|9f43688|dc95e90)`)

// ignoredFilters reports the settings that an older node skips, although they decide which mail passes.
func (c ClusterFacts) ignoredFilters() (found []Finding) {
	for _, n := range c.Nodes {
		if !beforeFilters().MatchString(n.GetVersion()) {
			continue
		}
		for _, o := range slices.Concat(c.Servers, c.Filters) {
			for _, effect := range ignoredBy(n.GetName(), o) {
				found = append(found, Finding{Code: FilterIgnored, Result: Warn, Nodes: []string{n.GetName()}, Object: directory.KeyOf(o).String(),
					Text: "The node's version is too old for " + effect + ".", Cure: "Upgrade the package on its host."})
			}
		}
	}
	return Shortened(found)
}

// ignoredBy names the settings of an object that an older node ignores, each with its result.
func ignoredBy(node string, o *directoryv1.Object) (effects []string) {
	add := func(has bool, effect string) {
		if has {
			effects = append(effects, effect)
		}
	}
	rule, gateway := o.GetMailRule(), o.GetForeignConnector()
	add(directory.IsSocket(rule.GetTo()) && (len(rule.GetServers()) == 0 || slices.Contains(rule.GetServers(), node)),
		"a redirect to a socket, so it delivers the mail unfiltered")
	add(o.GetMetadata().GetName() == node && directory.HasLocalScanner(o.GetServer()),
		"scanner in localSenders, so it trusts the mail that the filter hands back like a local user's own")
	add(gateway.GetAllowRelay() && !gateway.GetDisabled(), "allowRelay, so it refuses mail of untrusted clients for this connector")
	if v := o.GetVirtualServer(); v.GetServer() == node {
		add(len(v.GetChecks()) > 0, "checks, so it accepts the mail that they would refuse")
		add(v.GetTls().GetOnlyTls13(), "tls.onlyTls13, so it accepts TLS 1.2 too")
		add(v.GetNdrCopyHeadersOnly(), "ndrCopyHeadersOnly, so its copies of bounces include the message's body")
	}
	return effects
}
