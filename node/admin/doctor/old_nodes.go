package doctor

import "github.com/postroad/postroad/store/directory/vocabulary"

// FilterIgnored is the code of the check that finds the settings which a node does not know. The code dates
// from the time when the check knew only mail filters.
const FilterIgnored = "filter-ignored"

// unknownSettings reports each setting that some nodes are too old for.
func (c ClusterFacts) unknownSettings() (found []Finding) {
	for _, gap := range vocabulary.Gaps(c.Objects, c.Nodes) {
		effect := "that setting does not work there"
		if gap.Field == "" {
			effect = "it ignores the object, and refuses to change the configuration"
		}
		found = append(found, Finding{Code: FilterIgnored, Result: Warn, Nodes: gap.Nodes, Object: gap.Object.String(),
			Text: "The node's version does not know " + gap.Setting + ", so " + effect + ".",
			Cure: "Upgrade the package on its host, or take the setting out until then."})
	}
	return Shortened(found)
}
