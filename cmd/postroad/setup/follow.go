package setup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/review"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

const (
	// lookEvery is how often the files are read.
	lookEvery = time.Second
	// retryEvery repeats a failed apply, because etcd may be back or a missing object may have been added.
	retryEvery = 30 * time.Second
)

// store is what the follower needs of etcd.
type store interface {
	review.Etcd
	Apply(ctx context.Context, objs []*directoryv1.Object, dryRun bool) ([]directory.Change, int64, []directory.Problem, error)
	ApplyLabelled(ctx context.Context, objs []*directoryv1.Object, label string, prune, dryRun bool) ([]directory.Change, int64, []directory.Problem, error)
	ApplyAndDelete(ctx context.Context, objs, unwanted []*directoryv1.Object, dryRun bool) ([]directory.Change, error)
	History(ctx context.Context, key directory.Key) (directory.History, error)
	Close() error
}

// follower keeps the configuration in step with the flags, the secrets and the file of `postroad init --foreground`.
type follower struct {
	host *Host
	// progress has the answers and the file that are in effect.
	progress progress
	// given are the flags of this start. Only a container follows them.
	given Answers
	// open connects to etcd as the first administrator.
	open func(context.Context) (store, error)
	node NodeDialer
	// afterRenewal runs when a secret was replaced under the running node. It may be nil.
	afterRenewal func(context.Context)
}

// initCommand names the changes of the flags in the log and in histories.
const initCommand = "postroad init"

// flagsSource names the flags in reports.
const flagsSource = "The changed flags"

// run returns when ctx ends.
func (f *follower) run(ctx context.Context) {
	f.adoptFile(ctx)
	f.watch(ctx)
}

// adoptFile lets go of the file of the last start, if this start has another one.
func (f *follower) adoptFile(ctx context.Context) {
	h := f.host
	if h.File == f.progress.File {
		return
	}
	var err error
	if f.progress.File != "" && f.progress.File != NoFile {
		err = f.with(ctx, func(d store) error { return f.leaveFile(ctx, d) })
	}
	if err == nil {
		f.progress.File = h.File
		err = h.writeProgress(f.progress)
	}
	cure := "Restart the container when etcd works."
	if errors.Is(err, errNoContext) {
		cure = "Put the context back, and restart the container. With --file " + NoFile + ", you can take the context away again afterwards."
	}
	h.noteUnapplied("--file", err, cure)
}

// watch follows the flags now and after each change of a secret that they name, and the file or folder after each of its changes.
// It repeats what has failed, so a conflict that a person resolves needs no restart.
func (f *follower) watch(ctx context.Context) {
	file := f.host.followed()
	followed := f.lookAtSecrets()
	last := followed
	repeat := time.Now()
	for first := true; first || pace.Sleep(ctx, lookEvery); first = false {
		seen := f.lookAtSecrets()
		due := seen != followed || !repeat.IsZero() && !time.Now().Before(repeat)
		if f.host.inImage && due && seen == last { // A file that looks the same twice is no longer being written.
			before := *f.progress.Init
			followed = seen
			repeat = time.Time{}
			if !f.followFlags(ctx) {
				repeat = time.Now().Add(retryEvery)
			}
			if !first && before != *f.progress.Init {
				file.RepeatAt(time.Now())
			}
		}
		last = seen
		if f.host.follows() {
			f.followFile(ctx, file)
		}
	}
}

// lookAtSecrets returns a value that changes when a mounted secret does.
func (f *follower) lookAtSecrets() (sums [2][sha256.Size]byte) {
	for i, path := range []string{f.given.ProviderSecretFile, f.given.ChannelURLFile} {
		if path != "" {
			text, err := readMounted(path)
			sums[i] = sha256.Sum256(fmt.Append(text, err))
		}
	}
	return sums
}

// followFlags makes the change that the flags ask for, or reports why not. It says whether the host follows them now.
func (f *follower) followFlags(ctx context.Context) bool {
	h := f.host
	now := *f.progress.Init
	renewed, err := h.renewCopies(now, f.given)
	if renewed && err == nil {
		h.say("Loaded the new secret.")
		if f.afterRenewal != nil {
			f.afterRenewal(ctx)
		}
	}
	next, refused := now.revised(f.given, h.describesAll(f.given, now))
	err = cmp.Or(err, refused)
	if err == nil && (next.withoutSecrets() != now || f.progress.Pending != nil) {
		err = f.with(ctx, func(d store) error {
			c := &change{host: h, store: d, progress: &f.progress, command: initCommand}
			var report review.Report
			c.preview = func(changes []directory.Change) {
				report = f.node.AwaitReview(ctx, d, review.Request{Changes: changes, Origin: review.Edited, PendingFiles: newCopies(changes)})
			}
			changes, err := c.follow(ctx, f.given)
			if err == nil || f.progress.Pending != nil { // A pending change may have been made.
				h.printWarnings(report.WithUndo("start the container with the earlier variables").Warnings)
			}
			h.adviseOtherHosts(ctx, d, f.progress.Server, changes)
			return err
		})
	}
	if ctx.Err() == nil {
		h.noteUnapplied(flagsSource, err, cureOfFlags(err))
	}
	return err == nil
}

// cureOfFlags says what ends the refusal of a container's flags.
func cureOfFlags(err error) string {
	const earlier = "start the container with the earlier variables and their secret"
	if refusal, ok := errors.AsType[*conflictError](err); ok {
		return "To keep the value that was set by hand, " + earlier + ". To give it up, run this in the container, " +
			"which then follows its variables within a minute:\n" + strings.Join(refusal.waysOut, "\n")
	}
	switch {
	case errors.Is(err, errOfFile):
		return "Make the change in that file, and " + earlier + "."
	case errors.Is(err, errReplaced):
		return "Restart the container."
	case errors.Is(err, errNoContext):
		return "Put the context back, or " + earlier + " and make the change with `postroadctl patch`."
	case errors.Is(err, directory.ErrUnavailable):
		return "The container retries automatically. `postroadctl doctor` says why etcd does not answer."
	}
	return "Correct the variable, and make a new container on the same volume. A corrected file is applied automatically."
}

// followFile applies the file or folder if it has changed, or a secret that it names has.
func (f *follower) followFile(ctx context.Context, w *document.Watch) {
	files := w.Settled(time.Now())
	if files == nil {
		return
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
	f.host.noteUnapplied(f.host.File, err, fmt.Sprintf("Correct the file, which is then applied automatically. To run without a file, start with --file %s.", NoFile))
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
