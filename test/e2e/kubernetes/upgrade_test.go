//go:build cluster

package kubernetes

import (
	"flag"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

var (
	previousImage = flag.String("previous-image", "", "the image of the previous release, as NAME:TAG, which the cluster has or can pull")
	previousChart = flag.String("previous-chart", "", "the chart of the previous release, as a folder or an archive")
)

// Three pods of the previous chart and image are upgraded under steady mail. No client is refused, and waiting mail arrives
// once.
func TestUpgradeFromThePreviousRelease(t *testing.T) {
	t.Parallel()
	if !strings.Contains(*previousImage, ":") || *previousChart == "" {
		t.Fatalf("the test needs the previous image as NAME:TAG and its chart, not %q and %q; see docs/contributing/testing.md#kubernetes", *previousImage, *previousChart)
	}
	r := newRelease(t)
	chart := r.chart
	r.use(*previousChart, *previousImage)
	r.addAccount()
	r.install(3)
	before := r.versions()

	r.withWaitingMail("the chart and the image are upgraded", func() {
		r.use(chart, *image)
		r.upgrade()
	})
	for pod, version := range r.versions() {
		if version == "" || version == before[pod] {
			t.Errorf("%s had the version %q, and has %q", pod, before[pod], version)
		}
	}
	r.checkPorts(trusting(t, r.publishedCA(), name))
	r.withWaitingMail("an upgraded pod leaves", func() { r.scale(2) })
}

func (r *release) versions() map[string]string {
	r.Helper()
	nodes, err := r.nodesAt(podName(0))
	harness.Must(r, err)
	versions := map[string]string{}
	for _, n := range nodes {
		versions[n.Name] = n.Version
	}
	return versions
}
