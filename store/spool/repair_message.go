package spool

import (
	"bytes"
	"errors"
	"slices"
)

// A key is certain if it lies outside all lost ranges. Any other key may have had a newer version than the one that was found.

// message restores the keys of one message.
func (r *reconciler) message(id ID, m *foundKeys) error {
	if m.envelope == badEnvelope {
		r.bodyUnknown = true
	}
	if !r.touched(id, m) {
		return nil
	}
	alive, err := r.alive(id, m)
	if err != nil {
		return err
	}
	if !alive {
		return r.deleteRemains(id, m)
	}
	if m.envelope == goodEnvelope && r.stale(m.body) && r.in(appendMessageKey(nil, id, kindEnvelope)) {
		// The body's file was reused for another message, whose content must not be delivered under this envelope.
		m.envelope = noEnvelope
	}
	if m.envelope == noEnvelope {
		// An empty envelope reads as ErrCorrupt.
		r.bodyUnknown = true
		r.damaged[id] = struct{}{}
		if err := r.batch.Set(appendMessageKey(nil, id, kindEnvelope), nil, nil); err != nil {
			return err
		}
	}
	if err := r.stage(id, m); err != nil {
		return err
	}
	return r.reference(id, m)
}

// stale says whether the body's file was reused for a younger one.
func (r *reconciler) stale(b stored) bool {
	young := r.files[b.file]
	return b.file != 0 && bytes.Compare(young[:], b.id[:]) > 0
}

// touched says whether anything of the message may have been in a lost block.
func (r *reconciler) touched(id ID, m *foundKeys) bool {
	if r.among(appendMessagePrefix(nil, id), appendMessageKey(nil, id, 0xff)) || r.in(appendSubmittedKey(nil, id)) || r.in(appendQuarantineKey(nil, id)) {
		return true
	}
	for _, p := range m.pairs {
		if r.in(appendQueueKey(nil, p.queue, p.due, id)) {
			return true
		}
	}
	if m.envelope == goodEnvelope && m.body.shared {
		return r.in(appendReferenceKey(nil, m.body.id, id))
	}
	for _, b := range m.references {
		if r.in(appendReferenceKey(nil, b, id)) {
			return true
		}
	}
	return false
}

// alive reports whether the message should be kept as unfinished. It records the message as doubtful if that is a guess.
func (r *reconciler) alive(id ID, m *foundKeys) (bool, error) {
	if !r.in(appendMessageKey(nil, id, kindEnvelope)) {
		return m.envelope != noEnvelope, nil
	}
	if r.sureOf(id, m) {
		return true, nil
	}
	if m.envelope == goodEnvelope {
		if sure, there, err := r.bodyThere(id, m); err != nil || sure {
			if there {
				r.doubtful[id] = struct{}{} // the message may have been planned or partly delivered
			}
			return there, err
		}
	}
	seen := m.submitted || m.quarantined != nil
	for _, p := range m.pairs {
		seen = seen || p.own || p.queued
	}
	// An unfinished message is in a queue, submitted, or in quarantine. If none of these keys
	// can be lost, it is finished.
	hidden := r.among([]byte{tagQueue}, []byte{tagQueue + 1}) || r.in(appendSubmittedKey(nil, id)) || r.in(appendQuarantineKey(nil, id))
	if !hidden || !seen && m.envelope != goodEnvelope {
		return false, nil
	}
	r.doubtful[id] = struct{}{}
	return true, nil
}

// sureOf reports whether a key outside the lost ranges proves that the message exists.
func (r *reconciler) sureOf(id ID, m *foundKeys) bool {
	if m.submitted && !r.in(appendSubmittedKey(nil, id)) {
		return true
	}
	if m.quarantined != nil && !r.in(appendQuarantineKey(nil, id)) {
		return true
	}
	if m.plan && !r.in(appendMessageKey(nil, id, kindPlan)) {
		return true
	}
	for _, p := range m.pairs {
		if p.own && !r.in(appendEntryKey(nil, id, p.entryKey)) {
			return true
		}
		if p.queued && !r.in(appendQueueKey(nil, p.queue, p.due, id)) {
			return true
		}
	}
	return false
}

// bodyThere looks for the body, which is deleted together with its message. sure is false if the search proves nothing.
func (r *reconciler) bodyThere(id ID, m *foundKeys) (sure, there bool, err error) {
	key := appendChunkKey(nil, m.body.id, 0)
	switch {
	case m.body.shared:
		key = appendReferenceKey(nil, m.body.id, id)
	case m.body.chunks == 0 || m.body.file != 0: // a file may be another message's by now
		return false, false, nil
	}
	if r.in(key) {
		return false, false, nil
	}
	_, err = r.store.get(key)
	switch {
	case err == nil:
		return true, true, nil
	case errors.Is(err, ErrNotFound):
		return true, false, nil
	case isUnreadable(err):
		return false, false, nil
	}
	return false, false, err
}

// deleteRemains deletes the keys of a finished message that have reappeared.
func (r *reconciler) deleteRemains(id ID, m *foundKeys) error {
	drop := r.dropIfLost
	low := appendMessagePrefix(nil, id)
	if r.in(appendMessageKey(nil, id, kindEnvelope)) {
		if err := r.batch.DeleteRange(low, appendMessageKey(nil, id, 0xff), nil); err != nil {
			return err
		}
	} else {
		if err := drop(m.plan, appendMessageKey(nil, id, kindPlan)); err != nil {
			return err
		}
		for _, t := range m.outcomes {
			if err := drop(true, appendOutcomeKey(nil, id, t)); err != nil {
				return err
			}
		}
	}
	err := errors.Join(drop(m.submitted, appendSubmittedKey(nil, id)), drop(m.quarantined != nil, appendQuarantineKey(nil, id)))
	for _, p := range m.pairs {
		err = errors.Join(err, drop(p.own, appendEntryKey(nil, id, p.entryKey)), drop(p.queued, appendQueueKey(nil, p.queue, p.due, id)))
	}
	for _, b := range m.references {
		err = errors.Join(err, drop(true, appendReferenceKey(nil, b, id)))
	}
	return err
}

// dropIfLost deletes a key if it was found and lies in a lost range. SingleDelete would not do: the
// key may have several versions.
func (r *reconciler) dropIfLost(found bool, key []byte) error {
	if !found || !r.in(key) {
		return nil
	}
	return r.batch.Delete(key, nil)
}

// stage decides whether the message is submitted, planned, or in quarantine.
func (r *reconciler) stage(id ID, m *foundKeys) error {
	submitted := appendSubmittedKey(nil, id)
	plan := appendMessageKey(nil, id, kindPlan)
	quarantined := m.quarantined != nil && m.quarantined.submitted
	surelySubmitted := m.submitted && !r.in(submitted)
	surelyQuarantined := quarantined && !r.in(appendQuarantineKey(nil, id))
	if surelySubmitted || surelyQuarantined {
		// Certainly submitted, so never planned: a plan is never taken back.
		err := r.dropIfLost(m.plan, plan)
		for _, t := range m.outcomes {
			err = errors.Join(err, r.dropIfLost(true, appendOutcomeKey(nil, id, t)))
		}
		for _, p := range m.pairs {
			err = errors.Join(err, r.dropIfLost(p.own, appendEntryKey(nil, id, p.entryKey)), r.dropIfLost(p.queued, appendQueueKey(nil, p.queue, p.due, id)))
		}
		if m.submitted && quarantined {
			err = errors.Join(err, r.dropIfLost(true, submitted), r.dropIfLost(!r.in(submitted), appendQuarantineKey(nil, id)))
		}
		return err
	}
	if r.among(appendMessageKey(nil, id, kindEntry), appendMessageKey(nil, id, kindEntry+1)) && r.among([]byte{tagQueue}, []byte{tagQueue + 1}) {
		r.doubtful[id] = struct{}{} // an entry may be lost from both sides
	}
	entries := 0
	for i := range m.pairs {
		kept, err := r.entry(id, m, &m.pairs[i])
		if err != nil {
			return err
		}
		if kept {
			entries++
		}
	}
	switch {
	case entries > 0:
		if !m.plan {
			r.damaged[id] = struct{}{} // reading the message returns errNoPlan
		}
		return errors.Join(r.dropIfLost(m.submitted, submitted), r.trimRecord(id, m))
	case m.plan, slices.ContainsFunc(m.outcomes, func(t uint32) bool { return !r.in(appendOutcomeKey(nil, id, t)) }):
		// The message was planned but is in no queue. It is unknown which recipients have received it,
		// so it is quarantined for an administrator to decide.
		r.damaged[id] = struct{}{}
		rec := &quarantineRecord{submitted: true}
		if m.quarantined != nil {
			rec.note = m.quarantined.note
		}
		err := errors.Join(r.batch.Delete(plan, nil), r.batch.Set(appendQuarantineKey(nil, id), rec.encode(), nil))
		for _, t := range m.outcomes {
			err = errors.Join(err, r.batch.Delete(appendOutcomeKey(nil, id, t), nil))
		}
		if m.submitted {
			err = errors.Join(err, r.batch.Delete(submitted, nil))
		}
		return err
	}
	if r.in(plan) {
		r.doubtful[id] = struct{}{}
	}
	for _, t := range m.outcomes {
		if err := r.batch.Delete(appendOutcomeKey(nil, id, t), nil); err != nil {
			return err
		}
	}
	if m.submitted || quarantined {
		return nil
	}
	return r.batch.Set(submitted, nil, nil)
}

// entry restores the keys of an entry from each other, and says whether it exists.
func (r *reconciler) entry(id ID, m *foundKeys, p *pair) (there bool, err error) {
	own := appendEntryKey(nil, id, p.entryKey)
	queue := appendQueueKey(nil, p.queue, p.due, id)
	ownLost := r.in(own)
	queueLost := r.in(queue)
	recordLost := r.in(appendQuarantineKey(nil, id))
	hasAllKeys := p.own && p.queued && p.quarantined
	switch {
	case hasAllKeys && recordLost && !queueLost:
		p.quarantined = false // it was released
	case hasAllKeys && queueLost:
		p.queued = false
		return true, r.batch.Delete(queue, nil)
	case p.own && (p.queued || p.quarantined):
	case p.own && !queueLost && !recordLost:
		return !ownLost, r.dropIfLost(true, own)
	case p.own:
		if ownLost {
			r.doubtful[id] = struct{}{}
		}
		p.queued = true
		return true, r.copyTag(queue, own)
	case !ownLost:
		p.quarantined = p.quarantined && !recordLost
		return p.quarantined || p.queued && !queueLost, r.dropIfLost(p.queued, queue)
	default:
		surelyQueued := p.queued && !queueLost
		surelyQuarantined := p.quarantined && !recordLost
		if !surelyQueued && !surelyQuarantined {
			r.doubtful[id] = struct{}{}
		}
		if p.queued {
			return true, r.copyTag(own, queue)
		}
		return true, r.batch.Set(own, m.quarantined.tag(p.entryKey), nil)
	}
	if ownLost && queueLost {
		r.doubtful[id] = struct{}{}
	}
	switch {
	case !p.queued || p.ownHash == p.queueHash:
		return true, nil
	case ownLost && !queueLost:
		return true, r.copyTag(own, queue)
	case queueLost:
		return true, r.copyTag(queue, own)
	}
	return true, nil
}

// copyTag sets one key of an entry to the value of the other.
func (r *reconciler) copyTag(to, from []byte) error {
	v, err := r.store.get(from)
	if err != nil {
		return err
	}
	return r.batch.Set(to, v, nil)
}

// tag returns the tag of an entry in the record.
func (rec *quarantineRecord) tag(k entryKey) []byte {
	for _, e := range rec.entries {
		if e.Queue == k.queue && e.Due == k.due {
			return e.Tag
		}
	}
	return nil
}

// trimRecord removes from a quarantine record the entries that are back in their queues.
func (r *reconciler) trimRecord(id ID, m *foundKeys) error {
	key := appendQuarantineKey(nil, id)
	if m.quarantined == nil || !r.in(key) {
		return nil
	}
	rec := &quarantineRecord{note: m.quarantined.note}
	for _, e := range m.quarantined.entries {
		if m.pair(entryKey{e.Queue, e.Due}).quarantined {
			rec.entries = append(rec.entries, e)
		}
	}
	if len(rec.entries) == 0 {
		return r.batch.Delete(key, nil)
	}
	return r.batch.Set(key, rec.encode(), nil)
}

// reference makes a message's body references agree with its envelope.
func (r *reconciler) reference(id ID, m *foundKeys) error {
	if m.envelope != goodEnvelope {
		return nil // the body is unknown
	}
	has := false
	for _, b := range m.references {
		if m.body.shared && b == m.body.id {
			has = true
		} else if err := r.dropIfLost(true, appendReferenceKey(nil, b, id)); err != nil {
			return err
		}
	}
	key := appendReferenceKey(nil, m.body.id, id)
	if !m.body.shared || has || !r.in(key) {
		return nil
	}
	return r.batch.Set(key, nil, nil)
}
