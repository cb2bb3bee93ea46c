package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/postroad/postroad/cmd/contexts"
	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/authority/recovery"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/store/safefile"
)

// firstBackupWithin is how long init waits for the first backup, so that doctor finds it.
const firstBackupWithin = 20 * time.Second

// startBackups makes the recovery key and hands it over. It replaces the key of an interrupted
// run, which nobody may have seen.
func (f *founder) startBackups(ctx context.Context, a Answers, ca *trust.Authority, admin contexts.Context) error {
	key, err := recovery.NewKey()
	if err != nil {
		return err
	}
	e, err := recovery.NewEscrow(key, ca, f.etc("ca"), time.Now())
	if err != nil {
		return err
	}
	if e, err = withContext(e, ca, a.Server, admin); err != nil {
		return err
	}
	d, err := f.connect(ctx, a, admin)
	if err != nil {
		return err
	}
	defer d.Close()
	if err := await(ctx, func(ctx context.Context) error { return d.PutEscrow(ctx, e.Encode()) }); err != nil {
		return fmt.Errorf("the recovery key could not be recorded in etcd: %w", err)
	}
	if err := e.Save(f.etc("ca")); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, firstBackupWithin)
	defer cancel()
	_ = pace.Retry(ctx, 100*time.Millisecond, nil, func(ctx context.Context) error { // doctor reports a backup that fails
		if members := d.Members(ctx); len(members) == 0 || members[0].GetBackups().GetKey() != key.Public() {
			return errors.New("no backup yet")
		}
		return nil
	})
	if a.Type == TypeRelay {
		f.say("\nThe configuration and its secret files are backed up automatically. Only the recovery key opens the backups.")
	} else {
		f.say("\nAutomatic backups are written to %s. They include secret files, and only the recovery key opens them.", recovery.Folder(f.etcdData()))
	}
	return f.handOverKey(key)
}

// handOverKey prints the key only for a person at a terminal. The output of a container, even with
// a terminal, and that of a script end up in logs.
func (f *founder) handOverKey(key recovery.Key) error {
	path := f.etc(recovery.KeyFile)
	if !f.Foreground && recovery.IsTerminal(f.Out) {
		f.say("\n%s", key.Notice())
		return os.RemoveAll(path) // an interrupted run may have left a key that opens nothing
	}
	f.say("The recovery key is in %s. 'postroadctl recovery show' shows it once, and deletes that file.", path)
	return safefile.Write(path, []byte(key.Secret()+"\n"), 0o600)
}
