// Package trustsync keeps a holder's [trust.Record] in step with the copy in etcd.
//
// The record only grows, so the two copies are merged in both directions. A node learns what an
// administrator has added, and an etcd that was emptied or restored gets back what nodes know.
package trustsync

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/postroad/postroad/node/authority/trust"
)

// Store is the record in etcd, see the methods of etcd.Directory.
type Store interface {
	TrustRecord(ctx context.Context) ([]byte, error)
	ChangeTrustRecord(ctx context.Context, change func(old []byte) ([]byte, error)) error
	FollowTrustRecord(ctx context.Context, fn func(record []byte, err error))
}

// Decode reads a stored record. No bytes are the empty record.
func Decode(stored []byte) (r trust.Record, err error) {
	if len(stored) == 0 {
		return r, nil
	}
	if err := json.Unmarshal(stored, &r); err != nil {
		return trust.Record{}, fmt.Errorf("the list of authorities and withdrawn certificates is damaged: %w", err)
	}
	return r, nil
}

// Encode is the inverse of [Decode].
func Encode(r trust.Record) ([]byte, error) {
	if len(r.Authorities) == 0 && len(r.Withdrawn) == 0 {
		return nil, nil
	}
	return json.Marshal(r)
}

// IssuerIn returns a function that names the issuer by a stored record, which the holder may not have learned yet.
func IssuerIn(id *trust.Identity) func(stored []byte) string {
	return func(stored []byte) string {
		r, _ := Decode(stored) // If it is damaged, the holder's own copy decides.
		return id.IssuerAfter(r)
	}
}

// Read returns the record that etcd has.
func Read(ctx context.Context, s Store) (trust.Record, error) {
	stored, err := s.TrustRecord(ctx)
	if err != nil {
		return trust.Record{}, err
	}
	return Decode(stored)
}

// Add merges r into the record that etcd has. It writes nothing if etcd knows all of r.
func Add(ctx context.Context, s Store, r trust.Record) error {
	return s.ChangeTrustRecord(ctx, func(old []byte) ([]byte, error) {
		has, _ := Decode(old) // a damaged record is of use to nobody, and must not block a withdrawal
		merged, grew := has.Merge(r)
		if !grew {
			return old, nil
		}
		return Encode(merged)
	})
}
