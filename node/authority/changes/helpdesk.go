package changes

import (
	"context"
	"errors"

	"github.com/postroad/postroad/node/authority/judge"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd"
)

// admitHelpDesk judges a request of the help desk before it is planned, and hashes its passwords. With a
// fresh salt, even the present password is a change, so a refusal does not tell whether a guess was right.
func admitHelpDesk(asks judge.Case) error {
	if err := judge.HelpDeskAsks(asks); err != nil {
		return err
	}
	objs := applyOf(asks.Request).GetObjects()
	// The help desk hands the password on, so its person would never see a warning.
	if err := directory.Invalid(directory.WeakPasswords(objs)); err != nil {
		return err
	}
	for _, o := range objs {
		account := o.GetAccount()
		if account.GetPassword() == "" {
			continue
		}
		keys, err := directory.HashPassword(account.GetPassword())
		if err != nil {
			return directory.Invalid([]directory.Problem{directory.NewProblem(directory.KeyOf(o), "password", "%v; choose another", err)})
		}
		account.Password, account.Keys = "", keys
	}
	return nil
}

// lockingFile is the LockingFile of a [judge.Case] for one call.
func lockingFile(ctx context.Context, d *etcd.Directory) func(directory.Key) (string, error) {
	return func(account directory.Key) (string, error) {
		file, err := d.LockingFile(ctx, account)
		return file.GetName(), err
	}
}

// storedRecipients is [judge.Recipients] for one call.
type storedRecipients struct {
	ctx context.Context
	d   *etcd.Directory
}

func (s storedRecipients) Named(name string) (*directory.Object, error) {
	return nilIfMissing(s.d.Get(s.ctx, directory.KindRecipient, name))
}

func (s storedRecipients) Holder(addressKey string) (*directory.Object, error) {
	return nilIfMissing(s.d.Holder(s.ctx, addressKey))
}

func (s storedRecipients) Each(fn func(*directory.Object)) error {
	_, err := s.d.Read(s.ctx, directory.KindRecipient, 0, func(page []*directory.Object, _ int64) error {
		for _, o := range page {
			fn(o)
		}
		return nil
	})
	return err
}

func (s storedRecipients) EachLogged(fn func(directory.Change)) error {
	return s.d.EachLogged(s.ctx, fn)
}

func nilIfMissing(o *directory.Object, err error) (*directory.Object, error) {
	if errors.Is(err, directory.ErrNotFound) {
		return nil, nil
	}
	return o, err
}
