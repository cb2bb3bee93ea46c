package doctor

import "fmt"

// BlockListAnswer is how a DNS block list of a virtual server has answered for its test points.
type BlockListAnswer struct {
	Object, Zone, Fault string
	// Everybody says that the list has every address.
	Everybody bool
}

// JudgeBlockLists judges the check BlockList.
func JudgeBlockLists(all []BlockListAnswer) (found []Finding) {
	for _, l := range all {
		switch {
		case l.Everybody:
			found = append(found, Finding{Code: BlockList, Result: Fail, Object: l.Object,
				Text: fmt.Sprintf("The block list %s lists every address. The node ignores it, so it stops no spam.", l.Zone),
				Cure: "Remove the list from blockLists.lists or checks if it has closed down. Otherwise check its zone, " +
					"and that its codes leave out the answers for errors."})
		case l.Fault != "":
			found = append(found, Finding{Code: BlockList, Result: Warn, Object: l.Object,
				Text: fmt.Sprintf("The block list %s seems to stop no spam: %s.", l.Zone, l.Fault),
				Cure: "Check the spelling of the zone, and that the list still exists. Many lists refuse public resolvers, so use a resolver of your own."})
		}
	}
	return Shortened(found)
}
