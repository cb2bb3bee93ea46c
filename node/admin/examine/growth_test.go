package examine

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/postroad/postroad/node/admin/doctor"
)

func TestFolderThatFillsItsDisk(t *testing.T) {
	const mib = 1 << 20
	outer := t.TempDir()
	large := filepath.Join(outer, "large") // 4 MiB in 16 files, which must not count for outer too
	content := make([]byte, mib/4)
	_, _ = rand.Read(content)
	for i := range 16 {
		folder := filepath.Join(large, fmt.Sprint(i%2))
		if err := errors.Join(os.MkdirAll(folder, 0o700), os.WriteFile(filepath.Join(folder, fmt.Sprint(i)), content, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for name, c := range map[string]struct {
		total, free, reserve int64
		inodes, warns        bool
	}{
		"half full":                {total: 8 * mib, free: 3 * mib},
		"nearly full":              {total: 10 * mib, free: 2 * mib, warns: true},
		"near the reserve":         {total: 30 * mib, free: 22 * mib, reserve: 20 * mib, warns: true},
		"room to double":           {total: 40 * mib, free: 6 * mib},
		"filled by other programs": {total: 1000 * mib},
		"unknown size":             {},
		"few inodes":               {total: 20, free: 2, inodes: true, warns: true},
	} {
		space, inodes := doctor.Capacity{Total: c.total, Free: c.free, Reserve: c.reserve, Inodes: c.inodes}, doctor.Capacity{}
		if c.inodes {
			space, inodes = inodes, space
		}
		found := judgeDisk(t.Context(), []string{outer, large}, space, inodes)
		if (len(found) > 0) != c.warns || c.warns && (found[0].Result != doctor.Warn || found[0].Object != large) {
			t.Errorf("%s: %+v", name, found)
		}
	}
	late, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if found := judgeDisk(late, []string{large}, doctor.Capacity{Total: mib}, doctor.Capacity{}); len(found) != 1 || found[0].Result != doctor.Warn {
		t.Errorf("a folder that cannot be counted in time: %+v", found)
	}
}
