package protocol

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
)

// ChainDigest is the value of [ChainKey] for certificates in DER.
func ChainDigest(chain [][]byte) string {
	sum := sha256.Sum256(slices.Concat(chain...))
	return hex.EncodeToString(sum[:16])
}
