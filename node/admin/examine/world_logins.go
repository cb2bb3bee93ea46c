package examine

import (
	"cmp"
	"context"
	"crypto/sha256"
	"maps"
	"sync"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/store/secretfile"
)

// logins keeps repeated runs from locking an account: it remembers the answer of a check in which
// a password was refused. The zero value is ready for use.
type logins[T any] struct {
	mu    sync.Mutex
	tried map[[sha256.Size]byte]*login[T]
}

type login[T any] struct {
	done chan struct{}
	// These are set before done is closed. until is guarded by the mutex, and zero while the check runs.
	answer  T
	refused bool
	until   time.Time
}

// attempt calls check, unless the same settings and password have been refused lately. Runs at
// the same time share one call.
func (l *logins[T]) attempt(ctx context.Context, settings, passwordFile string, check func(context.Context) (_ T, refused bool)) (_ T, remembered bool) {
	password, _ := secretfile.Read(passwordFile) // The check reports a file that cannot be read.
	key := sha256.Sum256(append([]byte(settings+"\x00"), password...))

	l.mu.Lock()
	maps.DeleteFunc(l.tried, func(_ [sha256.Size]byte, t *login[T]) bool { return !t.until.IsZero() && !time.Now().Before(t.until) })
	t, known := l.tried[key]
	if !known {
		t = (&login[T]{done: make(chan struct{})})
		if l.tried == nil {
			l.tried = map[[sha256.Size]byte]*login[T]{}
		}
		l.tried[key] = t
	}
	l.mu.Unlock()

	if known {
		<-t.done
		return t.answer, t.refused
	}
	defer func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		t.until = time.Now()
		if t.refused {
			t.until = t.until.Add(doctor.RefusalLasts)
		}
		close(t.done)
	}()
	// The answer serves other runs too, so it must not end with a caller who hangs up.
	end, _ := ctx.Deadline()
	ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), cmp.Or(end, time.Now().Add(doctor.LongestLimit)))
	defer cancel()
	t.answer, t.refused = check(ctx)
	return t.answer, false
}
