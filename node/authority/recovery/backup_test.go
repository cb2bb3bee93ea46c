package recovery

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		check(t, err)
		return v
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// authority is a CA with its folder.
type authority struct {
	*trust.Authority
	dir string
}

func newAuthority(t *testing.T) authority {
	dir := t.TempDir()
	return authority{must(trust.OpenAuthority(dir, "example", time.Now()))(t), dir}
}

func (a authority) holder(t *testing.T, role trust.Role, name string) *trust.Identity {
	dir := t.TempDir()
	f := trust.Files{CA: filepath.Join(a.dir, trust.AuthorityCert), Cert: filepath.Join(dir, "crt"), Key: filepath.Join(dir, "key")}
	check(t, a.Issue(trust.Name{Organization: "example", Role: role, Name: name}, nil, f.Cert, f.Key, time.Now()))
	return must(trust.Load(f))(t)
}

func (a authority) escrow(t *testing.T, key Key) *Escrow {
	return must(NewEscrow(key, a.Authority, a.dir, time.Now()))(t)
}

const objects = `
{kind: Server, name: paris, spec: {routingGroup: office}}
---
{kind: VirtualServer, name: mx, spec: {server: paris, tls: {certificateFile: /etc/mx.crt, keyFile: /etc/mx.key}}}
`

func write(t *testing.T, member *trust.Identity, e *Escrow, deposits map[string][]byte) ([]byte, error) {
	objs := must(document.DecodeYAML(strings.NewReader(objects), "objects"))(t)
	var file bytes.Buffer
	err := Write(&file, member, Contents{Created: time.Now(), Escrow: e, ACME: deposits, Origin: &directoryv1.BackupOrigin{Identity: "one", Revision: 7},
		Objects: func(add func([]*directoryv1.Object) error) error { return add(objs) }})
	return file.Bytes(), err
}

// memory is a Store.
type memory map[string][]byte

func (m memory) Escrow(context.Context) ([]byte, error)              { return m[""], nil }
func (m memory) PutEscrow(_ context.Context, b []byte) error         { m[""] = b; return nil }
func (m memory) Deposit(_ context.Context, s string) ([]byte, error) { return m[s], nil }
func (m memory) PutDeposit(_ context.Context, s string, b []byte) error {
	m[s] = b
	return nil
}

func TestBackupHoldsAllThatRecoveryNeeds(t *testing.T) {
	ca := newAuthority(t)
	key := must(NewKey())(t)
	ca.holder(t, trust.RoleAdmin, "ada")
	first := ca.escrow(t, key)
	ca.holder(t, trust.RoleViewer, "bob")
	e := must(first.Update(ca.Authority, ca.dir, time.Now()))(t)
	if !bytes.Equal(e.SealedRoot, first.SealedRoot) || !e.Follows(first) || must(e.Update(ca.Authority, ca.dir, time.Now()))(t) != e {
		t.Error("an update must follow its predecessor, keep the sealed root, and happen only if something is new")
	}
	store := memory{"": e.Encode()}
	acme := t.TempDir()
	node := ca.holder(t, trust.RoleServer, "paris")
	check(t, writeMissing(acme, map[string][]byte{"account.key": []byte("a"), "names/mx/certificate.pem": []byte("c"), "names/mx/attempt.json": nil}))
	restart := func() *Depositor {
		return &Depositor{Store: store, Node: node, Catalog: &fixedCatalog{&directory.Configuration{}}, ACME: acme}
	}
	check(t, errors.Join(restart().update(t.Context(), time.Now())))
	deposited := store["paris"]
	check(t, errors.Join(restart().update(t.Context(), time.Now())))
	if !bytes.Equal(store["paris"], deposited) {
		t.Error("unchanged keys were deposited again")
	}

	file := must(write(t, ca.holder(t, trust.RoleMember, "paris"), e, map[string][]byte{"paris": deposited, "deleted": deposited}))(t)
	b := must(Open(bytes.NewReader(file), must(ParseKey([]byte("# mine\r\n "+key.Secret()+"\r\n")))(t)))(t)
	if b.Member != "paris" || len(b.Objects) != 2 || b.Origin.GetRevision() != 7 || !slices.Equal(b.Users(), []string{"admin/ada", "viewer/bob"}) {
		t.Errorf("got %+v with the users %v", b, b.Users())
	}
	if len(b.ACME) != 1 || len(b.ACME["paris"]) != 2 || string(b.ACME["paris"]["names/mx/certificate.pem"]) != "c" {
		t.Errorf("ACME: %q", b.ACME)
	}
	if !slices.Contains(b.Files, File{"VirtualServer/mx", "keyFile", "/etc/mx.key"}) {
		t.Errorf("files: %v", b.Files)
	}
	dir := filepath.Join(t.TempDir(), "ca")
	check(t, b.WriteAuthority(dir))
	restored := authority{must(trust.OpenAuthority(dir, "example", time.Now()))(t), dir}
	must(node.Verify(restored.holder(t, trust.RoleAdmin, "new").Chain()))(t)
	if b.WriteAuthority(newAuthority(t).dir) == nil {
		t.Error("the folder of another CA was taken")
	}
	empty := memory{}
	check(t, b.PutBack(t.Context(), empty))
	if !bytes.Equal(empty[""], e.Encode()) || !bytes.Equal(empty["paris"], deposited) {
		t.Error("a new etcd did not get the escrow and the deposit")
	}
	if b.Withdrawn(trust.Record{}) != nil || b.Withdrawn(trust.Record{Withdrawn: []trust.Withdrawal{{Role: trust.RoleMember, Name: "paris", At: time.Now()}}}) == nil {
		t.Error("only a withdrawal of its author makes a backup suspect")
	}
}

// repack returns a backup with one file changed, as anybody can make it who has seen its content.
func repack(t *testing.T, file []byte, key Key, name, old, changed string) []byte {
	plain := must(key.unseal(bytes.NewReader(file)))(t)
	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	for _, f := range must(zip.NewReader(bytes.NewReader(plain), int64(len(plain))))(t).File {
		content := must(io.ReadAll(must(f.Open())(t)))(t)
		if f.Name == name {
			content = bytes.Replace(content, []byte(old), []byte(changed), 1)
		}
		must(must(archive.Create(f.Name))(t).Write(content))(t)
	}
	check(t, archive.Close())
	return must(seal(out.Bytes(), key.Public()))(t)
}

func TestOpenRefuses(t *testing.T) {
	ca := newAuthority(t)
	other := newAuthority(t)
	key := must(NewKey())(t)
	e := ca.escrow(t, key)
	good := must(write(t, ca.holder(t, trust.RoleMember, "paris"), e, nil))(t)
	// Another CA can copy the public key and the voucher, and is consistent in itself.
	copied := &Escrow{Key: e.Key, Voucher: e.Voucher, Anchors: string(trust.EncodeCertificates(other.Certificate()))}
	copied = must(copied.Update(other.Authority, other.dir, time.Now()))(t)
	for name, c := range map[string]struct {
		file []byte
		want error
	}{
		"nothing but a new archive": {repack(t, good, key, "", "", ""), nil},
		"another key":               {must(write(t, ca.holder(t, trust.RoleMember, "paris"), ca.escrow(t, must(NewKey())(t)), nil))(t), ErrOtherKey},
		"cut off":                   {good[:len(good)-1], ErrDamaged},
		"no signature":              {must(seal([]byte(objects), key.Public()))(t), ErrDamaged},
		"changed object":            {repack(t, good, key, configurationFile, "office", "branch"), ErrForged},
		"changed manifest":          {repack(t, good, key, manifestFile, "/etc/mx.key", "/etc/my.key"), ErrForged},
		"another CA":                {must(write(t, other.holder(t, trust.RoleMember, "paris"), copied, nil))(t), ErrForged},
	} {
		if _, err := Open(bytes.NewReader(c.file), key); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
	byHand := must(e.Update(ca.Authority, ca.dir, time.Now(), "etcd-paris"))(t)
	must(Open(bytes.NewReader(must(write(t, ca.holder(t, trust.RoleServer, "etcd-paris"), byHand, nil))(t)), key))(t)
	// Write makes the same check of the author as Open.
	for name, signer := range map[string]*trust.Identity{"a node": ca.holder(t, trust.RoleServer, "paris"), "a stranger": other.holder(t, trust.RoleMember, "paris")} {
		if _, err := write(t, signer, byHand, nil); err == nil {
			t.Errorf("%s has signed a backup", name)
		}
	}
}

func TestWithdrawnAnchors(t *testing.T) {
	old := newAuthority(t)
	next := newAuthority(t)
	key := must(NewKey())(t)
	root := trust.KeyOf(old.Certificate())
	b := Backup{Escrow: old.escrow(t, key), Record: trust.Record{Withdrawn: []trust.Withdrawal{{Role: trust.RoleAdmin, Name: "eve"}}}}
	if got := b.WithdrawnAnchors(); got != nil {
		t.Errorf("before the root is retired: %v", got)
	}
	b.Record.Withdrawn = append(b.Record.Withdrawn, trust.Withdrawal{Key: root})
	b.Escrow = must(b.Escrow.Update(next.Authority, next.dir, time.Now()))(t)
	if got := b.WithdrawnAnchors(); !slices.Equal(got, []trust.KeyID{root}) {
		t.Errorf("after the root is retired: %v, want %s", got, root)
	}
	b.Escrow = next.escrow(t, must(NewKey())(t))
	if b.WithdrawnAnchors() != nil {
		t.Error("a new recovery key vouches for the retired root")
	}
}

func TestMemberKeepsTheLatestKeyOfItsRoot(t *testing.T) {
	ca := newAuthority(t)
	earlier := ca.escrow(t, must(NewKey())(t))
	present := ca.escrow(t, must(NewKey())(t))
	m := NewMaker(ca.holder(t, trust.RoleMember, "paris"), t.TempDir(), Offsite{}, zap.NewNop())
	if e, err := m.escrow(t.Context(), memory{}); e != nil || err != nil {
		t.Fatalf("without a key: %v, %v", e, err)
	}
	must(m.escrow(t.Context(), memory{"": present.Encode()}))(t)
	for name, stored := range map[string][]byte{
		"deleted": nil, "damaged": []byte("{"), "another root": newAuthority(t).escrow(t, must(NewKey())(t)).Encode(),
		"an update of an earlier key": must(earlier.Update(ca.Authority, ca.dir, time.Now()))(t).Encode(),
	} {
		store := memory{"": stored}
		if e := must(m.escrow(t.Context(), store))(t); e.Key != present.Key || !bytes.Equal(store[""], present.Encode()) {
			t.Errorf("%s: the member has not kept the present key, or not repaired etcd", name)
		}
	}
}

func TestCommandThatFailsKeepsItsOutputFromTheStatus(t *testing.T) {
	script := filepath.Join(t.TempDir(), "copy")
	check(t, os.WriteFile(script, []byte("#!/bin/sh\necho password\n[ \"$1\" = good ]\n"), 0o700))
	m := &Maker{offsite: Offsite{Command: script}, log: zap.NewNop()}
	check(t, m.runCommand(t.Context(), "good"))
	if err := m.runCommand(t.Context(), "bad"); err == nil || strings.Contains(err.Error(), "password") {
		t.Errorf("got %v", err)
	}
}

func TestEachFileOfAListIsNamed(t *testing.T) {
	got := filesOf(&directoryv1.Object{
		Metadata: &directoryv1.Metadata{Name: "shop"},
		Spec:     &directoryv1.Object_Webhook{Webhook: &directoryv1.Webhook{UrlFile: "/url", SecretFiles: []string{"/old", "/new"}}},
	})
	want := []File{{"Webhook/shop", "urlFile", "/url"}, {"Webhook/shop", "secretFiles", "/old"}, {"Webhook/shop", "secretFiles", "/new"}}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAMemberMakesNoBackupThatLacksASetting(t *testing.T) {
	ca := newAuthority(t)
	objs := must(document.DecodeYAML(strings.NewReader(objects), "objects"))(t)
	objs[1].GetVirtualServer().GetTls().ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 9999, protowire.VarintType), 1))
	err := Write(new(bytes.Buffer), ca.holder(t, trust.RoleMember, "paris"), Contents{Created: time.Now(), Escrow: ca.escrow(t, must(NewKey())(t)),
		Origin: &directoryv1.BackupOrigin{}, Objects: func(add func([]*directoryv1.Object) error) error { return add(objs) }})
	if !errors.Is(err, directory.ErrTooOld) || !strings.Contains(err.Error(), "VirtualServer/mx has the field number 9999 in tls") {
		t.Errorf("got %v", err)
	}
}

// Recovery must not take such a backup for a damaged one, and go back to an earlier one.
func TestABackupOfANewerVersionIsToldFromADamagedOne(t *testing.T) {
	text := []byte("kind: Backup\nspec: {format: 1}\n---\n{kind: Server, name: s, spec: {mood: happy}}\n...\n")
	digest := sha256.Sum256(text)
	err := new(Backup).readConfiguration(fstest.MapFS{configurationFile: {Data: text}}, digest[:])
	if !errors.Is(err, directory.ErrTooOld) || !strings.Contains(err.Error(), "upgrade this program") {
		t.Errorf("got %v", err)
	}
}
