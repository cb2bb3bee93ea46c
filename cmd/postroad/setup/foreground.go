package setup

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"

	"google.golang.org/grpc"

	"github.com/postroad/postroad/internal/container"
)

// chooseFile settles which file this run follows. A file that an earlier run has followed is missed if it is gone.
func (f *founder) chooseFile(p progress) (err error) {
	if f.File != "" && !f.Foreground {
		return errors.New("--file: only a command that keeps running can follow a file; add --foreground, or use 'postroadctl apply'")
	}
	if f.File == "" && f.inImage && p.File != NoFile {
		f.File = f.mountedFile(container.ReadMounts())
	}
	if f.Foreground {
		f.File = cmp.Or(f.File, p.File)
	}
	if f.follows() {
		f.File, err = filepath.Abs(f.File)
	}
	return err
}

// stay starts what a first host in the foreground does beside its services. It ends with them.
func (f *founder) stay(ctx context.Context, l launcher, p progress, given Answers) {
	c, ok := l.services.(*children)
	if !ok || !f.inImage && f.File == "" {
		return
	}
	a := *p.Init
	follow := &follower{host: f.Host, progress: p, afterRenewal: f.ctl.retryConnector,
		node: func() (*grpc.ClientConn, error) { return f.dialNode(a, a.Server) },
		open: func(ctx context.Context) (store, error) { return f.openAsAdministrator(ctx, a) }}
	if f.inImage {
		follow.given = given
	}
	c.running.Go(func() { follow.run(ctx) })
	c.running.Go(func() { f.keepContext(ctx, a) })
}
