package checkpoint

import (
	"os"
	"slices"
	"sync"
	"time"

	"github.com/postroad/postroad/internal/nameless"
)

// These bound the parts of unfinished transfers. Each counts with the size of its whole message, and the oldest makes room.
const (
	maxParts  = 256
	maxOctets = 1 << 30
	keptFor   = 6 * time.Hour
)

// part is the beginning of a message's content. Its file has no name, so it ends with the process and is never taken for mail.
type part struct {
	key          key
	file         *os.File
	size, length int64
	expiry       *time.Timer // is set while no transfer has the part
}

// write replaces the octets from an offset on, and reports whether that has worked.
func (p *part) write(block []byte, at int64) bool {
	if p.length = at + int64(len(block)); p.length > p.size {
		return false
	}
	_, err := p.file.WriteAt(block, at)
	return err == nil
}

// parts counts the parts of all transfers. It is guarded by Store.mu.
type parts struct {
	folder  string
	waiting []*part // those that no transfer has, the oldest first
	count   int
	octets  int64
}

// take returns the waiting part of a transfer, or a new one. It returns nil if there is no room.
func (all *parts) take(k key, size int64) *part {
	if i := slices.IndexFunc(all.waiting, func(p *part) bool { return p.key == k }); i >= 0 {
		p := all.waiting[i]
		if p.size == size {
			all.unlist(p)
			return p
		}
		all.drop(p)
	}
	if size <= 0 || size > maxOctets {
		return nil
	}
	for all.count >= maxParts || all.octets+size > maxOctets {
		if len(all.waiting) == 0 {
			return nil
		}
		all.drop(all.waiting[0])
	}
	file, err := nameless.Create(all.folder, ".part-")
	if err != nil {
		return nil
	}
	all.count, all.octets = all.count+1, all.octets+size
	return &part{key: k, file: file, size: size}
}

// wait keeps the part of a transfer that has broken off. mu is the lock that guards all.
func (all *parts) wait(p *part, mu *sync.Mutex) {
	if p.length == 0 {
		all.drop(p)
		return
	}
	all.waiting = append(all.waiting, p)
	var expiry *time.Timer
	expiry = time.AfterFunc(keptFor, func() {
		mu.Lock()
		defer mu.Unlock()
		if p.expiry == expiry {
			all.drop(p)
		}
	})
	p.expiry = expiry
}

func (all *parts) unlist(p *part) {
	if p.expiry != nil {
		p.expiry.Stop()
		p.expiry = nil
		all.waiting = slices.DeleteFunc(all.waiting, func(o *part) bool { return o == p })
	}
}

func (all *parts) drop(p *part) {
	all.unlist(p)
	all.count, all.octets = all.count-1, all.octets-p.size
	_ = p.file.Close() // nothing in it is needed any more
}
