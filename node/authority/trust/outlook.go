package trust

import (
	"crypto/x509"
	"slices"
)

// With returns a copy of the identity that has learnt r as well, to find out the effect of a change
// before it is made. The copy stores nothing and is not reloaded.
func (id *Identity) With(r Record) *Identity {
	outlook := &Identity{Name: id.Name}
	outlook.publish(id.now.Load())
	_, _ = outlook.Learn(r) // only storing can fail
	return outlook
}

// Authorities returns the roots, successors and host authorities, including those that are withdrawn.
func (id *Identity) Authorities() []*x509.Certificate {
	a := id.now.Load().anchors
	return slices.Concat(a.roots, a.hosts)
}
