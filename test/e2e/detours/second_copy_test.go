//go:build integration

package detours

import (
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/sickhost"
	"github.com/postroad/postroad/test/e2e/wan"
)

// A piece of a copy needs longer on this line than a stream may be silent.
func TestCopyCrossesAThinLineOnce(t *testing.T) {
	t.Parallel()
	const size = 600_000
	s := sickhost.NewSites(t, sickhost.Plan{})
	s.Ctl("paris", "patch Organization secondCopy.mode=prefer secondCopy.keptIn=[paris,berlin]").OK(t)
	s.Ctl("paris", "node outbound disable paris-1 --reason test --yes").OK(t)
	copies := func(want string) func() error {
		return func() error { return s.Ctl("paris", "queue list --node paris-1").Says(0, want+" on berlin-1") }
	}
	s.Send("paris", "first@partner.test", 1000)
	harness.Eventually(t, time.Minute, copies("1 second copy"))
	away := len(s.Logged("keeper_away"))

	s.Network.Between("paris", "berlin", wan.Path{Delay: 300 * time.Millisecond, Rate: 170 * wan.Kbit, Buffer: time.Second})
	before := s.Network.Traffic("paris", "berlin").Octets
	s.Send("paris", "scan@partner.test", size)
	harness.Eventually(t, 2*time.Minute, copies("2 second copies"))
	if crossed := s.Network.Traffic("paris", "berlin").Octets - before; crossed > size*3/2 {
		t.Errorf("%d octets have crossed the line for a copy of %d", crossed, size)
	}
	if lines := s.Logged("keeper_away")[away:]; len(lines) > 0 {
		t.Errorf("the stream to the keeper broke: %q", lines)
	}
}
