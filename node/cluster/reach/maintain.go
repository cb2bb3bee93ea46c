package reach

import (
	"encoding/json"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/store/safefile"
)

const (
	// A wanted name is looked up again after refreshAfter, or retryAfter if that failed.
	refreshAfter = 5 * time.Minute
	retryAfter   = 30 * time.Second
	// maxPending keeps a large organisation from asking for all its names at once.
	maxPending = 16
	// forgetAfter is for names that are not wanted, and counts from their last use.
	forgetAfter = 24 * time.Hour
)

// Want names the hosts, as "host:port", whose addresses are to be known before any connection
// needs them: a second bridgehead may be needed for the first time while DNS is away. The list
// replaces the one before.
func (d *Dialer) Want(addresses []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, h := range d.hosts {
		h.wanted = false
	}
	for _, a := range addresses {
		if name, _, ok := named(a); ok {
			d.host(name).wanted = true
		}
	}
	pace.Wake(d.wake)
}

// maintain keeps the addresses and their file current until Close.
func (d *Dialer) maintain() {
	tick := time.NewTicker(retryAfter)
	defer tick.Stop()
	var fault error
	for open := true; open; {
		select {
		case <-d.ctx.Done():
			open = false
		case <-d.wake:
		case <-tick.C:
		}
		d.refresh()
		err := d.save()
		if err != nil && fault == nil {
			d.log.Warn("host_addresses_not_saved", zap.Error(err))
		}
		fault = err
	}
}

// refresh begins the lookups that are due, and forgets the names that nobody needs.
func (d *Dialer) refresh() {
	d.mu.Lock()
	defer d.mu.Unlock()
	room := maxPending
	var due []*host
	for name, h := range d.hosts {
		age := time.Since(h.asked)
		retryDue := h.failure != nil && age >= retryAfter
		stale := age >= refreshAfter || retryDue
		switch {
		case h.pending != nil:
			room--
		case h.wanted && stale:
			due = append(due, h)
		case !h.wanted && time.Since(h.used) >= forgetAfter:
			delete(d.hosts, name)
			d.unsaved = d.unsaved || len(h.addrs) > 0
		}
	}
	slices.SortFunc(due, func(a, b *host) int { return a.asked.Compare(b.asked) })
	for _, h := range due[:min(len(due), max(room, 0))] {
		d.ask(h)
	}
}

func (d *Dialer) load() {
	var known map[string][]netip.Addr
	data, err := os.ReadFile(d.file)
	if err == nil {
		err = json.Unmarshal(data, &known)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			d.log.Warn("host_addresses_not_read", zap.String("file", d.file), zap.Error(err))
		}
		return
	}
	for name, addrs := range known {
		d.host(name).addrs = slices.DeleteFunc(addrs, func(a netip.Addr) bool { return !a.IsValid() })
	}
}

// save writes the file if addresses have changed. Connections do not wait for the disk.
func (d *Dialer) save() error {
	known, changed := d.changes()
	if !changed {
		return nil
	}
	data, err := json.Marshal(known)
	if err == nil {
		err = safefile.MakeFolder(filepath.Dir(d.file), 0o700)
	}
	if err == nil {
		err = safefile.Write(d.file, append(data, '\n'), 0o600)
	}
	if err != nil {
		d.mu.Lock()
		d.unsaved = true
		d.mu.Unlock()
	}
	return err
}

// changes returns all known addresses if they differ from those that it returned last.
func (d *Dialer) changes() (known map[string][]netip.Addr, changed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.unsaved {
		return nil, false
	}
	known = make(map[string][]netip.Addr)
	d.unsaved = false
	for name, h := range d.hosts {
		if len(h.addrs) > 0 {
			known[name] = h.addrs
		}
	}
	return known, true
}
