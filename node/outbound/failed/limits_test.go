package failed

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/store/directory"
)

// Bound on failed mail: it stays within its share, never makes the node refuse mail, and has some room on a small disk.
func TestRoomOnAnyDisk(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		mib := func(name string, least, most int64) int64 { return rapid.Int64Range(least, most).Draw(t, name) << 20 }
		kept, free := mib("kept", 0, 4000), mib("free", 0, 4000)
		size := kept + free + mib("other files", 20, 40000)
		slowed, refused := mib("slowed", 1, 3000), mib("refused", 1, 1000)
		room := limitsFor(directory.FailedMail{MaxDiskPercent: 10}, size, free, slowed, refused).room(kept)
		switch left := free + kept - room; {
		case room > size/10:
			t.Fatalf("%d bytes exceed the share", room)
		case room > 0 && left < refused:
			t.Fatalf("%d bytes make the node refuse mail", room)
		case room > 128<<20 && left < slowed:
			t.Fatalf("%d bytes slow the node down", room)
		case free > 2*refused && room < 1<<20:
			t.Fatalf("there is room for only %d bytes", room)
		}
	})
}
