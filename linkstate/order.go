package linkstate

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
)

// Hash sums up a record or a whole table.
type Hash [16]byte

// String is the hex form; equal means same content.
func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// short is the part of a hash that travels in a digest entry.
func (h Hash) short() uint64 { return binary.BigEndian.Uint64(h[:8]) }

// Compare orders two records of one server: negative if a is older than b, zero
// if they are the same, positive if a is newer. The order is total: incarnation,
// status, sequence, content hash.
func Compare(a, b *Record) int {
	if c := compareRank(a.rank(), b.rank()); c != 0 || a == b {
		return c
	}
	ha := a.Hash()
	hb := b.Hash()
	return bytes.Compare(ha[:], hb[:])
}

// Merge keeps the newer of two records of one server; nil is older than any.
func Merge(a, b *Record) *Record {
	switch {
	case a == nil:
		return b
	case b == nil || Compare(a, b) >= 0:
		return a
	}
	return b
}

// rank is the part of the order that needs no hash.
type rank struct {
	incarnation uint64
	status      Status
	sequence    uint64
}

func (r *Record) rank() rank { return rank{r.Incarnation, r.Status, r.Sequence} }

func compareRank(a, b rank) int {
	return cmp.Or(
		cmp.Compare(a.incarnation, b.incarnation),
		cmp.Compare(a.status, b.status),
		cmp.Compare(a.sequence, b.sequence),
	)
}

// Hash of the whole content, fields of newer versions included.
func (r *Record) Hash() Hash {
	var room [512]byte
	sum := sha256.Sum256(r.appendCanonical(room[:0]))
	return Hash(sum[:16])
}

// appendCanonical writes the record so that different content gives different
// bytes: fixed widths, and a length before everything that has none.
func (r *Record) appendCanonical(b []byte) []byte {
	b = append(b, r.Server[:]...)
	b = binary.BigEndian.AppendUint64(b, r.Incarnation)
	b = binary.BigEndian.AppendUint64(b, r.Sequence)
	b = append(b, byte(r.Status), byte(r.Drain))
	b = append(b, r.Accuser[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(r.Since))
	b = appendBytes(b, r.Version)
	b = appendBytes(b, r.addedFields())
	for i := range r.Connectors {
		c := &r.Connectors[i]
		b = append(b, c.Connector[:]...)
		if c.Down {
			b = append(b, 1)
		} else {
			b = append(b, 0)
		}
		b = binary.BigEndian.AppendUint64(b, uint64(c.Since))
		b = appendBytes(b, c.Reason)
		b = appendBytes(b, c.addedFields())
	}
	return b
}

// addedFields encodes the fields that were added after the first version in protobuf's wire format,
// followed by Unknown. An older node finds exactly these bytes in its Unknown, so all versions compute the
// same hash.
func (c *ConnectorState) addedFields() []byte {
	if c.SuppressedUntil == 0 && c.MaxSize == 0 && c.Degraded == Sound {
		return c.Unknown
	}
	const suppressedUntil, maxSize, degraded = 5 << 3, 6 << 3, 7 << 3 // fields of linkstate.v1.ConnectorState, varints (type 0)
	var b []byte
	if c.SuppressedUntil != 0 {
		b = binary.AppendUvarint(append(b, suppressedUntil), uint64(c.SuppressedUntil))
	}
	if c.MaxSize != 0 {
		b = binary.AppendUvarint(append(b, maxSize), uint64(c.MaxSize))
	}
	if c.Degraded != Sound {
		b = binary.AppendUvarint(append(b, degraded), uint64(c.Degraded))
	}
	return append(b, c.Unknown...)
}

// addedFields is [ConnectorState.addedFields] for the record's own fields.
func (r *Record) addedFields() []byte {
	if r.Refusal == "" && len(r.Holds) == 0 && !r.SlowDisk {
		return r.Unknown
	}
	const refusal, holds = 10<<3 | 2, 11<<3 | 2 // fields of linkstate.v1.Record, with a length (type 2)
	const slowDisk = 12 << 3                    // a varint (type 0)
	var b []byte
	if r.Refusal != "" {
		b = append(binary.AppendUvarint(append(b, refusal), uint64(len(r.Refusal))), r.Refusal...)
	}
	for _, g := range r.Holds {
		b = append(append(b, holds, byte(len(g))), g[:]...)
	}
	if r.SlowDisk {
		b = append(b, slowDisk, 1)
	}
	return append(b, r.Unknown...)
}

func appendBytes[T string | []byte](b []byte, s T) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(s)))
	return append(b, s...)
}
