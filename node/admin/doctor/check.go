package doctor

import (
	"cmp"
	"slices"
	"sync"
	"time"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// Areas, in the order in which they are shown.
const (
	Host             = doctorv1.Area_AREA_HOST
	Cluster          = doctorv1.Area_AREA_CLUSTER
	World            = doctorv1.Area_AREA_WORLD
	FiltersAndStores = doctorv1.Area_AREA_FILTERS_AND_STORES
)

// LongestLimit is the most time that a check may have, so that the whole command ends within 15 s unless a line is slow.
const LongestLimit = 10 * time.Second

// Check is one row of the table of checks.
type Check struct {
	// Code names the check in output, metrics and the manual. A released code never changes.
	Code string
	Area doctorv1.Area
	// Limit is how long the check may take, at most LongestLimit.
	Limit time.Duration
	// FollowsLine says that the check asks other hosts, and gives a host behind a slow line more time than Limit.
	FollowsLine bool
	// Cheap marks a check that opens no connection, and that each node therefore runs by itself.
	Cheap bool
	// OfCluster marks a check that the asked node judges for all, from [ClusterFacts]. The checks that
	// come from `linkstate validate` or from a node's status need no mark.
	OfCluster bool
	// Causes are the codes of the checks whose findings can explain a finding of this one. [Fold]
	// says when they do.
	Causes []string
	// NodeWide marks a check whose findings affect all that a node does, such as a full disk.
	// Other findings explain only effects that name their object.
	NodeWide bool
	// Impact says what a finding of the check means for mail. Every check must have one.
	Impact Impact
	// OfWarning is the impact of a warning, if that is lower than the impact of a failure.
	OfWarning Impact
	// NextStep is set for standing advice that every correct first start gets. It says in one line what to do.
	NextStep string
	// Title says in a few plain words what is wrong. In a notice, it follows the name of the host.
	Title string
	// Consequence is set for a finding so grave that people must hear of it even if it is only the effect of another.
	Consequence string
	// Urgent marks a check whose warnings are told in a notice as soon as failures are.
	Urgent bool
	// Passed is the sentence that is shown if the check finds nothing.
	Passed string
	// Explanation is the manual's text, in Markdown: what is checked, and why it matters.
	Explanation string
}

// Checks returns the table, ordered by area. Within an area, causes stand before their effects.
func Checks() []Check {
	all := slices.Concat(hostChecks, containerChecks, clusterChecks, backupChecks, singlePointChecks,
		failedChecks, worldChecks, senderChecks, storeChecks, webhookChecks, channelChecks)
	slices.SortStableFunc(all, func(a, b Check) int { return cmp.Compare(a.Area, b.Area) })
	return all
}

// QuickCodes returns the codes of the cheap checks, of the next steps, and of the checks that ask only nodes and etcd.
func QuickCodes() (codes []string) {
	for _, c := range Checks() {
		asksOnlyCluster := c.Area == Cluster && c.Code != NameUnresolved
		if c.Cheap || c.Code == ClockWrong || c.NextStep != "" || asksOnlyCluster {
			codes = append(codes, c.Code)
		}
	}
	return codes
}

// BeyondQuick returns the known failures that the asked checks cannot see, if the question is that of `postroadctl status` or the
// console's about connectors. Their answers must not contradict the notices.
func BeyondQuick(asked []string, known []*doctorv1.Finding) []*doctorv1.Finding {
	if !AsksStanding(asked) {
		return nil
	}
	return slices.DeleteFunc(known, func(f *doctorv1.Finding) bool { return slices.Contains(asked, f.GetCode()) })
}

// Lookup returns the check with that code.
func Lookup(code string) (Check, bool) {
	c, known := checksByCode()[code]
	return c, known
}

// checksByCode spares [Fold] a search for each pair of findings.
var checksByCode = sync.OnceValue(func() map[string]Check {
	byCode := make(map[string]Check)
	for _, c := range Checks() {
		byCode[c.Code] = c
	}
	return byCode
})
