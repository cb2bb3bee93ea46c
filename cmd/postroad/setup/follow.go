package setup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/postroad/postroad/internal/pace"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	// lookEvery is how often the files are read.
	lookEvery = time.Second
	// retryEvery repeats a failed apply, because etcd may be back or a missing object may have been added.
	retryEvery = 30 * time.Second
)

// store is what the follower needs of etcd.
type store interface {
	Get(ctx context.Context, kind, name string) (*directoryv1.Object, error)
	Read(ctx context.Context, kind string, revision int64, fn func(page []*directoryv1.Object, revision int64) error) (int64, error)
	Apply(ctx context.Context, objs []*directoryv1.Object, dryRun bool) ([]directory.Change, int64, []directory.Problem, error)
	ApplyLabelled(ctx context.Context, objs []*directoryv1.Object, label string, prune, dryRun bool) ([]directory.Change, int64, []directory.Problem, error)
	Delete(ctx context.Context, kind, name string, revision int64, dryRun bool) (directory.Change, int64, error)
	Close() error
}

// follower keeps the configuration in step with the flags and the file of `postroad init --foreground`.
type follower struct {
	host *Host
	// progress has the answers and the file that were applied last, and answers are those of this run.
	progress progress
	answers  Answers
	// open connects to etcd as the first administrator.
	open func(context.Context) (store, error)
}

// run returns when ctx ends.
func (f *follower) run(ctx context.Context) {
	if f.answers != *f.progress.Init || f.host.File != f.progress.File {
		f.adopt(ctx)
	}
	if f.host.follows() {
		f.watch(ctx)
	}
}

// adopt applies what this start was given differently from the last one.
func (f *follower) adopt(ctx context.Context) {
	h := f.host
	if f.progress.File != "" && f.progress.File != NoFile && h.File != f.progress.File {
		err := f.with(ctx, func(d store) error { return f.leaveFile(ctx, d) })
		cure := "Restart the container when etcd works."
		if errors.Is(err, errNoContext) {
			cure = "Put the context back, and restart the container. With --file " + NoFile + ", you can take the context away again afterwards."
		}
		h.noteUnapplied("--file", err, cure)
		if err != nil {
			return
		}
	}
	f.progress.File = h.File
	author := context.WithValue(ctx, directory.AuthorKey{}, directory.Author{Who: f.answers.Admin, Command: "postroad init"})
	err := f.with(ctx, func(d store) error { return f.applyFlags(author, d) })
	if err == nil {
		f.progress.Init = &f.answers
	}
	h.noteUnapplied("The changed flags", errors.Join(err, h.writeProgress(f.progress)),
		"Go back to the earlier flags, and make the change in the mounted file or with `postroadctl patch KIND NAME FIELD=VALUE`.")
}

// watch applies the file or folder now, and after each change of it or of a secret that it names.
func (f *follower) watch(ctx context.Context) {
	path := f.host.File
	w := f.host.followed()
	for first := true; first || pace.Sleep(ctx, lookEvery); first = false {
		files := w.Settled(time.Now())
		if files == nil {
			continue
		}
		err := files.Err
		if err == nil {
			err = f.with(ctx, func(d store) error { return f.applyFile(ctx, d, files) })
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			w.RepeatAt(time.Now().Add(retryEvery))
		}
		f.host.noteUnapplied(path, err, fmt.Sprintf("Correct the file, which is then applied by itself. To run without a file, start with --file %s.", NoFile))
	}
}

// with connects only for one piece of work, so that a quiet host has no further connection, and a renewed certificate is used.
func (f *follower) with(ctx context.Context, work func(store) error) error {
	d, err := f.open(ctx)
	if err != nil {
		return err
	}
	defer d.Close()
	return work(d)
}
