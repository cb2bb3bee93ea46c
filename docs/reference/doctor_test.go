package reference

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

func TestReferenceDoctor(t *testing.T) {
	titles := map[doctorv1.Area]string{doctor.Host: "The host", doctor.Cluster: "The cluster", doctor.World: "The outside world", doctor.FiltersAndStores: "Filters and mailbox stores"}
	impacts := map[doctor.Impact]string{doctor.Hurts: "hurts mail now", doctor.Endangers: "endangers mail", doctor.Advice: "is standing advice"}
	var page strings.Builder
	var area doctorv1.Area
	for _, c := range doctor.Checks() {
		if c.Area != area {
			area = c.Area
			fmt.Fprintf(&page, "## %s\n\n", titles[area])
		}
		impact := "A finding " + impacts[c.Impact]
		if c.OfWarning != 0 {
			impact = "A failure " + impacts[c.Impact] + ", and a warning " + impacts[c.OfWarning]
		}
		fmt.Fprintf(&page, "### %s\n\n%s\n\n%s. The time limit is %v.", c.Code, c.Explanation, impact, c.Limit)
		if c.FollowsLine {
			page.WriteString(" A host behind a slow WAN link gets more time.")
		}
		if c.Cheap {
			page.WriteString(" Each node also runs this check by itself.")
		}
		var causes []string
		for _, code := range slices.DeleteFunc(slices.Clone(c.Causes), func(code string) bool { return code == c.Code }) {
			causes = append(causes, fmt.Sprintf("[%s](#%[1]s)", code))
		}
		if len(causes) > 0 {
			fmt.Fprintf(&page, " A finding can be an effect of %s.", strings.Join(causes, ", "))
		}
		page.WriteString("\n\n")
	}
	Part(t, *update, "doctor.md", "checks", page.String())
}
