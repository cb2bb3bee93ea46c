package recovery

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Bound on the manifest of an automatic backup: 8 MiB, or 20 times the backup's size. The configuration is parsed only after
// its signature is verified. Beyond the bound, the backup counts as damaged.
func TestManifestThatWouldExplodeIsNotParsed(t *testing.T) {
	ca := newAuthority(t)
	key := must(NewKey())(t)
	good := must(write(t, ca.holder(t, trust.RoleMember, "paris"), ca.escrow(t, key), nil))(t)
	for _, name := range []string{manifestFile, signatureFile} {
		_, err := Open(bytes.NewReader(repack(t, good, key, name, "{", "{"+strings.Repeat(" ", smallManifest))), key)
		if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "more than") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Bound on a backup that postroadctl fetches from a node: 1 GiB. Beyond the bound, the command fails.
func TestEndlessBackupIsNotReceived(t *testing.T) {
	parts := [][]byte{{1}, make([]byte, maxTransfer)} // its pages are never touched
	_, _, err := Receive(func() (*directoryv1.NewestBackupResponse, error) {
		part := &directoryv1.NewestBackupResponse{Content: parts[0]}
		parts = parts[1:]
		return part, nil
	})
	if err == nil {
		t.Error("the backup has no bound")
	}
}

// Bound on the output of the command that copies backups: the last 1,000 bytes. Beyond the bound, the rest is dropped.
func TestOnlyTheEndOfACommandsOutputIsKept(t *testing.T) {
	var said ending
	for range 1000 {
		said.Write(bytes.Repeat([]byte("x"), 700))
	}
	said.Write([]byte("end"))
	if len(said) != maxSaid || cap(said) > 4*maxSaid || !bytes.HasSuffix(said, []byte("xend")) {
		t.Errorf("%d octets are kept in %d", len(said), cap(said))
	}
}
