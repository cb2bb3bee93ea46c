package trust

import (
	"crypto/x509"
	"encoding/json"
	"os"
	"path/filepath"
	"time"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/store/safefile"
)

// withdrawnFile says that the holder was told of its own withdrawal. Nobody shows the record to a
// withdrawn holder, so the record cannot say it.
const withdrawnFile = "withdrawn.json"

// toldWithdrawal is the content of withdrawnFile. It applies to one certificate, so a new certificate ends it.
type toldWithdrawal struct {
	Serial string    `json:"serial"`
	At     time.Time `json:"at"`
}

// readToldWithdrawal takes a missing or damaged file for none, because the holder is then told again.
func readToldWithdrawal(folder string) *toldWithdrawal {
	if folder == "" {
		return nil
	}
	text, _ := os.ReadFile(filepath.Join(folder, withdrawnFile))
	told := new(toldWithdrawal)
	if json.Unmarshal(text, told) != nil {
		return nil
	}
	return told
}

// WithdrawnAt returns the time of the withdrawal that a refusal of this certificate names. The
// refusal comes from another process, as text.
func WithdrawnAt(shown *x509.Certificate, refusal error) (at time.Time, withdrawn bool) {
	since, withdrawn := phrase.WithdrawnSince(refusal.Error(), holderOf(shown))
	at, err := time.Parse(time.RFC3339, since)
	return at, withdrawn && err == nil
}

// NoteWithdrawn makes [Identity.OwnWithdrawal] report a certificate of the holder, also after a
// restart. Only the word of an authenticated member of etcd or of the issuer may lead to this call.
// The note applies even if it could not be stored.
func (id *Identity) NoteWithdrawn(shown *x509.Certificate, at time.Time) error {
	id.mu.Lock()
	defer id.mu.Unlock()
	told := &toldWithdrawal{Serial: shown.SerialNumber.Text(16), At: at}
	id.told.Store(told)
	defer id.publish(id.now.Load()) // the holder stops only after the file is written
	if id.folder == "" {
		return nil
	}
	text, err := json.Marshal(told)
	if err != nil {
		return err
	}
	if err := safefile.MakeFolder(id.folder, 0o700); err != nil {
		return err
	}
	return safefile.Write(filepath.Join(id.folder, withdrawnFile), text, 0o600)
}

// WithdrawnCure tells the administrator of a withdrawn node with this data folder what to do.
func WithdrawnCure(data string) string {
	return "the waiting mail stays in the spool; rescue it with `postroad spool export --data " + data + " --to /var/tmp/rescued`, and " +
		"`postroad spool import` on another node, but leave out mail that other nodes have taken over from second copies (see backup.md); " +
		"to bring the host back, give it a new key and certificate: with `postroad ca issue`, or by starting anew (see install.md) " +
		"with `postroadctl node add` and `postroad join`"
}

// OwnWithdrawal returns a *WithdrawnError if the holder's own certificate is withdrawn.
func (id *Identity) OwnWithdrawal() error {
	m := id.now.Load()
	leaf := m.cert.Leaf
	if told := id.told.Load(); told != nil && told.Serial == leaf.SerialNumber.Text(16) {
		return &WithdrawnError{Withdrawal{At: told.At}, holderOf(leaf), "own"}
	}
	return m.anchors.withdrawal(m.chain, "own")
}
