package trust

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/postroad/postroad/store/safefile"
)

// KeyID names a public key. It stays the same when a certificate is renewed.
type KeyID string

// KeyOf returns the ID of the certificate's key.
func KeyOf(c *x509.Certificate) KeyID {
	sum := sha256.Sum256(c.RawSubjectPublicKeyInfo)
	return KeyID(hex.EncodeToString(sum[:16]))
}

// Record is what holders know beyond their own files. It only grows, so that neither an old copy
// nor a restored backup takes a withdrawal back.
type Record struct {
	// Authorities are host authorities and successors in DER form, the oldest first. Each counts
	// only if a trusted root has signed it, so whoever stores the record cannot add one of his own.
	Authorities [][]byte     `json:"authorities,omitempty"`
	Withdrawn   []Withdrawal `json:"withdrawn,omitempty"`
}

// Withdrawal ends the trust in every certificate with Key. Without a Key, it ends the trust in the
// certificates that were issued for Role and Name until At.
type Withdrawal struct {
	Key    KeyID     `json:"key,omitempty"`
	Role   Role      `json:"role,omitempty"`
	Name   string    `json:"name,omitempty"`
	At     time.Time `json:"at"`
	By     string    `json:"by,omitempty"`
	Reason string    `json:"reason,omitempty"`
}

// subject identifies what a withdrawal is about: a key, or else a holder.
type subject struct {
	key  KeyID
	role Role
	name string
}

func (w Withdrawal) subject() subject {
	if w.Key != "" {
		return subject{key: w.Key}
	}
	return subject{role: w.Role, name: w.Name}
}

// Merge returns all that r and other know, and whether that is more than r knew.
func (r Record) Merge(other Record) (merged Record, grew bool) {
	merged = Record{slices.Clone(r.Authorities), slices.Clone(r.Withdrawn)}
	for _, der := range other.Authorities {
		if !slices.ContainsFunc(merged.Authorities, func(known []byte) bool { return bytes.Equal(known, der) }) {
			merged.Authorities = append(merged.Authorities, der)
			grew = true
		}
	}
	index := make(map[subject]int, len(merged.Withdrawn))
	for i, w := range merged.Withdrawn {
		index[w.subject()] = i
	}
	for _, w := range other.Withdrawn {
		switch i, known := index[w.subject()]; {
		case !known:
			index[w.subject()] = len(merged.Withdrawn)
			merged.Withdrawn = append(merged.Withdrawn, w)
			grew = true
		case w.Key == "" && w.At.After(merged.Withdrawn[i].At):
			merged.Withdrawn[i] = w
			grew = true
		}
	}
	return merged, grew
}

// recordFile is the holder's own copy, with which it starts while etcd is away.
const recordFile = "record.json"

func readRecord(folder string) (r Record, err error) {
	if folder == "" {
		return r, nil
	}
	path := filepath.Join(folder, recordFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &r)
	}
	if err != nil {
		return Record{}, fmt.Errorf("%s: %w; copy this file from another node, or remove it so that it is fetched from etcd again", path, err)
	}
	return r, nil
}

func writeRecord(folder string, r Record) error {
	if folder == "" {
		return nil
	}
	b, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	if err := safefile.MakeFolder(folder, 0o700); err != nil {
		return err
	}
	return safefile.Write(filepath.Join(folder, recordFile), b, 0o600)
}

// Record returns what the holder knows. The caller must not change it.
func (id *Identity) Record() Record { return id.now.Load().anchors.record }

// Learn adds a record to what the holder knows, and stores the result in its folder. Authorities
// that no trusted root has signed are left out. The news applies even if it could not be stored;
// the next call then tries to store it again.
func (id *Identity) Learn(r Record) (grew bool, err error) {
	id.mu.Lock()
	defer id.mu.Unlock()
	m := *id.now.Load()
	r.Authorities = m.anchors.vouchedFor(r.Authorities, time.Now())
	merged, grew := m.anchors.record.Merge(r)
	if grew {
		m.anchors = newAnchors(m.anchors.configured, merged)
		id.publish(&m)
	}
	if grew || id.unsaved {
		err = writeRecord(id.folder, merged)
		id.unsaved = err != nil
	}
	return grew, err
}
