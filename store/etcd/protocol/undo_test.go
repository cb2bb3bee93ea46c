package protocol

import (
	"bytes"
	"compress/gzip"
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Bound on the compressed objects with which a change is undone: 256 KiB, and 32 MiB or 100,000 objects when unpacked.
// Beyond the bound, the change cannot be undone.
func TestChangesThatWouldExplodeAreNotKept(t *testing.T) {
	for _, size := range []int{maxUnpacked + 1, maxChanges + 1} {
		var packed bytes.Buffer
		z := gzip.NewWriter(&packed)
		z.Write(make([]byte, size)) // each zero is an empty change
		z.Close()
		if _, err := UnpackChanges(packed.Bytes()); err != errUndoTooLarge {
			t.Errorf("%d octets became %d: %v", packed.Len(), size, err)
		}
	}
	huge := &directoryv1.Object{Metadata: &directoryv1.Metadata{Name: strings.Repeat("x", maxUnpacked)}}
	if b, err := PackChanges([]directory.Change{{Before: huge}}); b != nil || err != nil {
		t.Errorf("%d octets are kept that cannot be unpacked: %v", len(b), err)
	}
}
