package setup

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"

	"github.com/postroad/postroad/internal/container"
)

// chooseFile settles which file this run follows. A file that an earlier run has followed is missed if it is gone.
func (h *Host) chooseFile(p progress) (err error) {
	if h.File != "" && !h.Foreground {
		return errors.New("--file: only a command that keeps running can follow a file; add --foreground, or use 'postroadctl apply'")
	}
	if h.File == "" && h.inImage && p.File != NoFile {
		h.File = h.mountedFile(container.ReadMounts())
	}
	if h.Foreground {
		h.File = cmp.Or(h.File, p.File)
	}
	if h.follows() {
		h.File, err = filepath.Abs(h.File)
	}
	return err
}

// stay starts what a first host in the foreground does beside its services. It ends with them.
func (h *Host) stay(ctx context.Context, s services, p progress, a Answers) {
	c, ok := s.(*children)
	if !ok || !h.inImage && h.File == "" {
		return
	}
	f := &follower{host: h, progress: p, answers: a, open: func(ctx context.Context) (store, error) { return h.openAsAdministrator(ctx, a) }}
	c.running.Go(func() { f.run(ctx) })
	c.running.Go(func() { h.keepContext(ctx, a) })
}
