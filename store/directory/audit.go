package directory

import (
	"fmt"
	"slices"
	"sync"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// These bounds keep a log line below the 16 KiB at which Docker splits it.
const (
	maxAuditNames = 50
	maxAuditName  = 280
)

// Audit collects the objects that one call has changed, for the log. It travels as the value of
// [AuditKey] in the call's context. Adding to a nil Audit does nothing.
type Audit struct {
	mu                 sync.Mutex
	config, recipients []string
	count              int
	revision           int64
}

// AuditKey is the key of an *Audit in a context.
type AuditKey struct{}

// Add records an object that was created, changed or deleted.
func (a *Audit) Add(key Key) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.count++
	names := &a.config
	if key.Kind == KindRecipient {
		names = &a.recipients
	}
	if len(*names) < maxAuditNames {
		*names = append(*names, fmt.Sprintf("%.*s", maxAuditName, key))
	}
}

// AddChanges records stored changes, except for those that left their object as it was.
func (a *Audit) AddChanges(changes ...Change) {
	for _, ch := range changes {
		if ch.Action != directoryv1.Action_ACTION_UNCHANGED {
			a.Add(ch.Key())
		}
	}
}

// Reached records the revision that a transaction of the call has led to.
func (a *Audit) Reached(revision int64) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.revision = max(a.revision, revision)
}

// Revision returns the revision after the call's last transaction, which is that of its entry in the log of changes.
func (a *Audit) Revision() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.revision
}

// Objects returns the first objects as KIND/NAME, and the number of all. Recipients come last, so
// that a large import does not hide a change of the settings.
func (a *Audit) Objects() (names []string, count int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	names = slices.Concat(a.config, a.recipients)
	return names[:min(len(names), maxAuditNames)], a.count
}
