package member

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/store/safefile"
)

// holder is the owner of a certificate that the organisation has issued. A member whose certificate
// was issued by hand has the role server, and a name that no Server has.
type holder struct {
	Role   trust.Role
	Name   string
	Issued time.Time
}

// TrustFolder is where a member with this data folder keeps what it knows about certificates.
func TrustFolder(dir string) string { return filepath.Join(dir, "trust") }

// presented is the chain that the other end of a connection has shown.
type presented struct {
	chain []*x509.Certificate
	at    time.Time

	mu     sync.Mutex
	stale  <-chan struct{} // closed when holder and err have to be found again
	holder holder
	err    error
}

// verify checks the signatures only when the member's trust has changed. A connection outlasts
// the certificate that opened it, so that a renewal does not interrupt it.
func (p *presented) verify(id *trust.Identity) (holder, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stale != nil {
		select {
		case <-p.stale:
		default:
			return p.holder, p.err
		}
	}
	p.stale = id.Changed()
	name, err := id.VerifyAt(p.chain, p.at)
	p.holder = (holder{})
	p.err = err
	if err == nil {
		p.holder = holder{name.Role, name.Name, trust.FirstIssuedAt(p.chain[0])}
	}
	return p.holder, p.err
}

// issued returns an error unless the organisation has issued the certificate. A withdrawn one passes,
// so that a client hears why it is refused, and a peer is known and can be cut off.
func (p *presented) issued(id *trust.Identity) error {
	if _, err := p.verify(id); !errors.As(err, new(*trust.WithdrawnError)) {
		return err
	}
	return nil
}

// dialFiles holds a member's chain and anchors in files, because etcd takes them in no other form
// for the connections that it opens to its peers.
type dialFiles struct {
	id    *trust.Identity
	files TLSFiles
	fault atomic.Value // string: why the files are not up to date; empty if they are
}

func writeDialFiles(dir string, id *trust.Identity) (*dialFiles, error) {
	folder := TrustFolder(dir)
	d := &dialFiles{id: id, files: TLSFiles{
		CertFile: filepath.Join(folder, "chain.crt"), KeyFile: id.InUse().Files.Key, CAFile: filepath.Join(folder, "anchors.crt"),
	}}
	if err := safefile.MakeFolder(folder, 0o700); err != nil {
		return nil, err
	}
	_, err := d.write()
	return d, err
}

func (d *dialFiles) write() (anchorsChanged bool, err error) {
	var anchors [][]byte
	for _, c := range d.id.Anchors() {
		anchors = append(anchors, c.Raw)
	}
	if _, err := writeCertificates(d.files.CertFile, d.id.Certificate().Certificate); err != nil {
		return false, err
	}
	return writeCertificates(d.files.CAFile, anchors)
}

func writeCertificates(path string, ders [][]byte) (changed bool, err error) {
	var text []byte
	for _, der := range ders {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, text) {
		return false, nil
	}
	err = safefile.Write(path, text, 0o600)
	return err == nil, err
}

// follow keeps the identity and the files up to date until ctx ends.
func (d *dialFiles) follow(ctx context.Context, log *zap.Logger, anchorsChanged func()) {
	pace.Every(ctx, lookAtTrust, func() {
		_, unusable := d.id.Reload()
		changed, unwritten := d.write()
		if changed {
			anchorsChanged()
		}
		fault := ""
		err := errors.Join(unusable, unwritten)
		if err != nil {
			fault = err.Error()
		}
		// The text of a fault may hold the present time, so only the first one is logged.
		if before, _ := d.fault.Swap(fault).(string); err != nil && before == "" {
			log.Error("etcd_ca_fault", zap.Error(err), zap.String("cure", "the certificates read before stay in use; put the right files in place"))
		}
	})
}

// warnings is empty while the member uses what its files hold.
func (d *dialFiles) warnings() []string {
	if fault, _ := d.fault.Load().(string); fault != "" {
		return []string{"cannot use its CA file or its certificate, and keeps the earlier ones until it stops: " + fault}
	}
	return nil
}

// learn adds the trust record, as etcd stores it, to what a member knows.
func learn(id *trust.Identity, stored []byte) error {
	var r trust.Record
	if err := json.Unmarshal(stored, &r); err != nil {
		return fmt.Errorf("the trust record in etcd: %w", err)
	}
	_, err := id.Learn(r)
	return err
}

// shrinks reports whether a stored trust record lacks something that an earlier one has.
func shrinks(earlier, later []byte) bool {
	var was, is trust.Record
	_ = json.Unmarshal(earlier, &was) // a record that is missing or damaged has nothing to lose
	if json.Unmarshal(later, &is) != nil {
		return true
	}
	_, lacks := is.Merge(was)
	return lacks
}
