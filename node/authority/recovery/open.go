package recovery

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"filippo.io/age"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/safefile"
)

// The reasons for which [Open] refuses a file.
var (
	ErrOtherKey = errors.New("the backup is encrypted to another recovery key")
	ErrDamaged  = errors.New("the backup is damaged, or no member of etcd has made it")
	ErrForged   = errors.New("the backup is forged")
)

// maxManifest bounds what is unpacked before the signature is checked.
const maxManifest = 256 << 20

// Backup is a backup whose author has been verified.
type Backup struct {
	Organization, Member string
	Created              time.Time
	Origin               *directoryv1.BackupOrigin
	Objects              []*directoryv1.Object
	Record               trust.Record
	Escrow               *Escrow
	// ACME has the files of each Server's folder acme, by their paths below it. The entry is nil if
	// the node has not sealed them to this recovery key, and empty if it has none.
	ACME map[string]map[string][]byte
	// Files are all that the objects name. [Backup.FilesOf] says which of them the backup has.
	Files []File

	rootKey  []byte
	chain    []*x509.Certificate
	deposits map[string][]byte
	named    map[string][]ServerFile
	contents map[serverPath][]byte
}

// A manifest is mostly keys and certificates, which hardly shrink. Only a small one may be more than
// maxInflation times as large as its backup.
const (
	smallManifest = 8 << 20
	maxInflation  = 20
)

// Open decrypts a backup, and checks that a member of the key's own organisation has made it.
func Open(r io.Reader, key Key) (*Backup, error) {
	plain, err := key.unseal(r)
	if _, wrong := errors.AsType[*age.NoIdentityMatchError](err); wrong {
		return nil, ErrOtherKey
	} else if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	archive, err := zip.NewReader(bytes.NewReader(plain), int64(len(plain)))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	// These two files are parsed before anybody is known to have signed them.
	limit := min(max(smallManifest, maxInflation*int64(len(plain))), maxManifest)
	var m manifest
	var s signature
	text, errManifest := readJSON(archive, manifestFile, limit, &m)
	_, errSignature := readJSON(archive, signatureFile, limit, &s)
	if err := errors.Join(errManifest, errSignature); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if m.Format != format {
		return nil, fmt.Errorf("the backup has the format %d, for which this version %w; use a newer version of Postroad", m.Format, directory.ErrTooOld)
	}
	b, err := m.author(s, text)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrForged, err)
	}
	if !hmac.Equal(b.Escrow.Voucher, key.vouch(b.Escrow.Anchors)) {
		return nil, fmt.Errorf("%w: the recovery key has not vouched for its certificate authority", ErrForged)
	}
	if err := b.readConfiguration(archive, m.Configuration); err != nil {
		return nil, err
	}
	if b.rootKey, err = key.unseal(bytes.NewReader(b.Escrow.SealedRoot)); err != nil {
		return nil, fmt.Errorf("%w: the key of the certificate authority: %w", ErrDamaged, err)
	}
	b.openDeposits(key)
	return b, nil
}

func readJSON(archive fs.FS, name string, limit int64, into any) ([]byte, error) {
	f, err := archive.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(text)) > limit {
		return nil, fmt.Errorf("its file %s has more than %d bytes", name, limit)
	}
	return text, json.Unmarshal(text, into)
}

// author follows the signatures of the manifest and of the escrow back to the escrow's anchors.
// Certificates are judged at the time of the backup, so that it outlives them.
func (m *manifest) author(s signature, text []byte) (*Backup, error) {
	e, err := decodeEscrow(m.Escrow)
	if err != nil {
		return nil, err
	}
	anchors := trust.ParseCertificates([]byte(e.Anchors))
	chain := parseAll(s.Chain)
	if _, err := ParseEscrow(m.Escrow, trust.RootsFrom(anchors, m.Record)); err != nil {
		return nil, fmt.Errorf("%w; after a new certificate authority, run 'postroadctl recovery create --replace'", err)
	}
	name, err := trust.VerifyFrom(anchors, m.Record, chain, m.Created)
	switch {
	case err != nil:
		return nil, err
	case name.Role != trust.RoleMember && (name.Role != trust.RoleServer || !slices.Contains(e.Members, name.Name)):
		return nil, fmt.Errorf("%s/%s is not known as a member of etcd, and only those may sign a backup; "+
			"for a member that was set up by hand, run 'postroadctl recovery update --member %[2]s'", name.Role, name.Name)
	case !trust.SignedText(chain[0], backupPurpose, text, s.Signature):
		return nil, fmt.Errorf("the signature is not that of the member %s", name.Name)
	}
	return &Backup{Organization: name.Organization, Member: name.Name, Created: m.Created, Record: m.Record, Escrow: e,
		ACME: map[string]map[string][]byte{}, Files: m.Files, chain: chain, deposits: m.ACME}, nil
}

// readConfiguration parses nothing before it has compared the digest.
func (b *Backup) readConfiguration(archive fs.FS, want []byte) error {
	f, err := archive.Open(configurationFile)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	defer f.Close()
	digest := sha256.New()
	if _, err := io.Copy(digest, f); err != nil || !bytes.Equal(digest.Sum(nil), want) {
		return fmt.Errorf("%w: its configuration is not the one that the member %s has signed", ErrForged, b.Member)
	}
	again, err := archive.Open(configurationFile)
	if err != nil {
		return err
	}
	defer again.Close()
	// The member has written these very bytes, so only a newer version can have put a mistake into them.
	if b.Objects, b.Origin, err = document.DecodeBackup(again, configurationFile); err != nil {
		return fmt.Errorf("this program %w for the backup: %w", directory.ErrTooOld, err)
	}
	return nil
}

// Withdrawn returns an error if a record from elsewhere has withdrawn the backup's author. The thief
// of a member's key can sign a backup that leaves this withdrawal out.
func (b *Backup) Withdrawn(known trust.Record) error {
	record, _ := b.Record.Merge(known)
	_, err := trust.VerifyFrom(trust.ParseCertificates([]byte(b.Escrow.Anchors)), record, b.chain, b.Created)
	return err
}

// WithdrawnAnchors returns the withdrawn roots for which the recovery key still vouches. Whoever has
// the key of such a root can forge a backup that leaves the withdrawal out.
func (b *Backup) WithdrawnAnchors() (roots []trust.KeyID) {
	for _, c := range trust.ParseCertificates([]byte(b.Escrow.Anchors)) {
		root := trust.KeyOf(c)
		if !slices.Contains(roots, root) && slices.ContainsFunc(b.Record.Withdrawn, func(w trust.Withdrawal) bool { return w.Key == root }) {
			roots = append(roots, root)
		}
	}
	return roots
}

// Users returns the users who are not withdrawn as ROLE/NAME, sorted.
func (b *Backup) Users() (users []string) {
	for _, c := range parseAll(b.Escrow.Issued) {
		if n, _ := trust.NameOf(c); n.Role.IsPerson() && !b.Record.WithdrawsHolder(n.Role, n.Name, trust.IssuedAt(c)) {
			users = append(users, string(n.Role)+"/"+n.Name)
		}
	}
	slices.Sort(users)
	return slices.Compact(users)
}

// Authority returns the CA without writing its key to a disk.
func (b *Backup) Authority() (*trust.Authority, error) {
	return trust.ParseAuthority(b.Organization, []byte(b.Escrow.Roots), b.rootKey)
}

// WriteAuthority writes the CA's folder with its key and its users. It never replaces another key.
func (b *Backup) WriteAuthority(dir string) error {
	path := filepath.Join(dir, trust.AuthorityKey)
	if has, err := os.ReadFile(path); err == nil && !bytes.Equal(has, b.rootKey) {
		return fmt.Errorf("%s is the key of another certificate authority; move its folder away", path)
	}
	files := map[string][]byte{trust.AuthorityKey: b.rootKey, trust.AuthorityCert: []byte(b.Escrow.Roots), escrowFile: b.Escrow.Encode()}
	for _, c := range parseAll(b.Escrow.Issued) {
		files[filepath.Join(trust.IssuedFolder, c.SerialNumber.Text(16)+".crt")] = trust.EncodeCertificates(c)
	}
	return writeMissing(dir, files)
}

func writeMissing(folder string, files map[string][]byte) error {
	for name, content := range files {
		path := filepath.Join(folder, name)
		if _, err := os.Lstat(path); err == nil {
			continue
		}
		if err := safefile.MakeFolder(filepath.Dir(path), 0o700); err != nil {
			return err
		}
		if err := safefile.Write(path, content, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// Store is the part of etcd that holds the escrow and the deposits; see the methods of etcd.Directory.
type Store interface {
	Escrow(ctx context.Context) ([]byte, error)
	PutEscrow(ctx context.Context, stored []byte) error
	Deposit(ctx context.Context, server string) ([]byte, error)
	PutDeposit(ctx context.Context, server string, stored []byte) error
}

// PutBack gives an etcd the escrow and the deposits that it lacks, so that its members go on making
// backups for the same recovery key. It needs an administrator's connection.
func (b *Backup) PutBack(ctx context.Context, s Store) error {
	for server, stored := range b.deposits {
		has, err := s.Deposit(ctx, server)
		if err == nil && has == nil {
			err = s.PutDeposit(ctx, server, stored)
		}
		if err != nil {
			return err
		}
	}
	stored, err := s.Escrow(ctx)
	if has, _ := decodeEscrow(stored); err != nil || !b.Escrow.Follows(has) {
		return err
	}
	return s.PutEscrow(ctx, b.Escrow.Encode())
}
