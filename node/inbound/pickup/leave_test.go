package pickup

import (
	"io/fs"
	"os"
	"strconv"
	"syscall"
	"testing"
)

type ownedBy struct {
	fs.FileInfo
	uid int
}

func (o ownedBy) Sys() any { return &syscall.Stat_t{Uid: uint32(o.uid)} }

// A user cannot pass for root by the name of a file.
func TestLeftBy(t *testing.T) {
	node := os.Geteuid()
	other := os.Geteuid() + 1
	for _, c := range []struct {
		name        string
		owner, want int
	}{
		{"1-2.eml", node, node},
		{"1-2.eml", other, other},
		{"1-2-root.eml", node, 0},
		{"1-2-root.eml", other, other},
	} {
		if got := leftBy(c.name, ownedBy{uid: c.owner}); got != strconv.Itoa(c.want) {
			t.Errorf("%s of uid %d was left by %s, want %d", c.name, c.owner, got, c.want)
		}
	}
}
