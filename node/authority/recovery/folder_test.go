package recovery

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/authority/trust"
)

// The member's clock was ten years ahead for a year, and has been corrected.
func TestMisdatedBackupsDisplaceNoOthers(t *testing.T) {
	m := NewMaker(newAuthority(t).holder(t, trust.RoleMember, "paris"), t.TempDir(), Offsite{}, zap.NewNop())
	check(t, os.Mkdir(m.folder, 0o700))
	add := func(at time.Time) string {
		path := filepath.Join(m.folder, m.nameAt(at))
		check(t, os.WriteFile(path, nil, 0o600))
		return path
	}
	now := time.Now()
	for week := range 52 {
		add(now.AddDate(10, 0, 7*week))
	}
	var sound []string
	for i := range keepNewest {
		sound = append(sound, add(now.Add(-time.Duration(i)*time.Minute)))
	}
	check(t, m.prune(sound[0]))
	kept := must(List(m.folder, now))(t)
	if len(kept) <= len(sound) || !slices.Equal(kept[:len(sound)], sound) || m.Newest() != sound[0] {
		t.Errorf("the newest is %s of %q", m.Newest(), kept)
	}
}
