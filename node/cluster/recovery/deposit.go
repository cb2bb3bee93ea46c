package recovery

import (
	"bytes"
	"encoding/json"
	"maps"
	"path/filepath"
)

// deposit holds the ACME keys of one node in etcd. A member cannot read a node's files, so the
// node seals them itself.
type deposit struct {
	// Digest covers the files and the recovery key, and tells the node whether to deposit again.
	Digest []byte `json:"digest"`
	Sealed []byte `json:"sealed"`
}

// openDeposit returns nil for a deposit that it cannot read: one node must not spoil a whole backup.
func openDeposit(stored []byte, key Key) (files map[string][]byte) {
	var d deposit
	if json.Unmarshal(stored, &d) != nil {
		return nil
	}
	if plain, err := key.unseal(bytes.NewReader(d.Sealed)); err != nil || json.Unmarshal(plain, &files) != nil {
		return nil
	}
	maps.DeleteFunc(files, func(name string, _ []byte) bool { return !filepath.IsLocal(name) })
	return files
}
