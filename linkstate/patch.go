package linkstate

import "slices"

// Patch is the difference between a record and its previous version, the base. It makes the cost of one
// changed link independent of the number of connectors. A patch can change only the fields below. If
// anything else differs, such as the list of connectors, the whole record travels.
type Patch struct {
	Server GUID
	Base   uint64 // short hash of the record it applies to
	Hash   Hash   // the hash of the resulting record

	// These fields replace those of the base.
	Incarnation uint64
	Sequence    uint64
	Status      Status
	Accuser     GUID
	Drain       Drain
	Since       int64

	Connectors []PatchedConnector // sorted by Index, each once
}

// PatchedConnector replaces the state at an index of the base's Connectors. State.Connector is ignored.
type PatchedConnector struct {
	Index int
	State ConnectorState
}

// Diff returns the patch that turns base into record. It returns false if a patch cannot express the
// difference.
func Diff(base, record *Record) (*Patch, bool) {
	return diff(&row{record: base, hash: base.Hash()}, &row{record: record, hash: record.Hash()})
}

func diff(from, to *row) (*Patch, bool) {
	base := from.record
	record := to.record
	if !patchable(base, record) {
		return nil, false
	}
	p := &Patch{
		Server: record.Server, Base: from.hash.short(), Hash: to.hash,
		Incarnation: record.Incarnation, Sequence: record.Sequence, Status: record.Status,
		Accuser: record.Accuser, Drain: record.Drain, Since: record.Since,
	}
	for i := range record.Connectors {
		was := &base.Connectors[i]
		is := &record.Connectors[i]
		if was.Connector != is.Connector {
			return nil, false
		}
		if !was.equal(is) {
			p.Connectors = append(p.Connectors, PatchedConnector{i, *is})
		}
	}
	return p, true
}

// patchable says whether two records agree in the fields that a patch does not carry, and in their number of connectors.
func patchable(base, record *Record) bool {
	return base.Server == record.Server &&
		base.Version == record.Version &&
		base.Refusal == record.Refusal &&
		slices.Equal(base.Holds, record.Holds) &&
		base.SlowDisk == record.SlowDisk &&
		string(base.Unknown) == string(record.Unknown) &&
		len(base.Connectors) == len(record.Connectors)
}

// Apply returns the patched record. It returns false if the patch is for another base, or if the result
// has the wrong hash. That happens when a newer sender has changed a field that this version does not
// know.
func (p *Patch) Apply(base *Record) (*Record, bool) {
	if base == nil || base.Server != p.Server || base.Hash().short() != p.Base {
		return nil, false
	}
	return p.apply(base)
}

// apply is Apply for a base that the caller has checked.
func (p *Patch) apply(base *Record) (*Record, bool) {
	r := *base
	r.Incarnation = p.Incarnation
	r.Sequence = p.Sequence
	r.Status = p.Status
	r.Accuser = p.Accuser
	r.Drain = p.Drain
	r.Since = p.Since
	if len(p.Connectors) > 0 {
		r.Connectors = slices.Clone(base.Connectors)
	}
	for _, c := range p.Connectors {
		if c.Index < 0 || c.Index >= len(r.Connectors) {
			return nil, false
		}
		c.State.Connector = r.Connectors[c.Index].Connector
		r.Connectors[c.Index] = c.State
	}
	return &r, r.Hash() == p.Hash
}

// Then merges two consecutive patches into one. It returns false if next does not apply to the result of
// p.
func (p *Patch) Then(next *Patch) (*Patch, bool) {
	if p.Server != next.Server || p.Hash.short() != next.Base {
		return nil, false
	}
	joined := *next
	joined.Base = p.Base
	joined.Connectors = slices.Clone(next.Connectors)
	for _, c := range p.Connectors {
		i, changedAgain := slices.BinarySearchFunc(joined.Connectors, c.Index, func(x PatchedConnector, index int) int { return x.Index - index })
		if !changedAgain {
			joined.Connectors = slices.Insert(joined.Connectors, i, c)
		}
	}
	return &joined, true
}

func (p *Patch) rank() rank { return rank{p.Incarnation, p.Status, p.Sequence} }

func (c *ConnectorState) equal(o *ConnectorState) bool {
	return c.Connector == o.Connector && c.Down == o.Down && c.Since == o.Since && c.Reason == o.Reason &&
		c.SuppressedUntil == o.SuppressedUntil && c.MaxSize == o.MaxSize && c.Degraded == o.Degraded && string(c.Unknown) == string(o.Unknown)
}
