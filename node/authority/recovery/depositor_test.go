package recovery

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

const etc = "/etc/postroad"

type fixedCatalog struct{ conf *directory.Configuration }

func (c *fixedCatalog) Config() *directory.Configuration                { return c.conf }
func (c *fixedCatalog) Subscribe(func(*directory.Configuration)) func() { return func() {} }

// site is an organisation with the servers paris and rome, and the host of paris.
type site struct {
	*testing.T
	ca           authority
	key          Key
	escrow       *Escrow
	member, node *trust.Identity
	store        memory
	objects      []*directoryv1.Object
	catalog      fixedCatalog
	root         string
	depositor    *Depositor
	now          time.Time
}

func newSite(t *testing.T, paths ...string) *site {
	s := &site{T: t, ca: newAuthority(t), store: memory{}, now: time.Now()}
	s.member = s.ca.holder(t, trust.RoleMember, "paris")
	s.replaceKey()
	s.name(paths...)
	s.replaceHost()
	return s
}

func (s *site) replaceKey() {
	s.key = must(NewKey())(s.T)
	s.escrow = s.ca.escrow(s.T, s.key)
	s.store[""] = s.escrow.Encode()
}

func (s *site) replaceHost() {
	s.root = newHost(s.T)
	s.node = s.ca.holder(s.T, trust.RoleServer, "paris")
	s.restart()
}

func newHost(t *testing.T) string {
	root := t.TempDir()
	check(t, os.MkdirAll(root+etc, 0o750))
	return root
}

func (s *site) restart() {
	s.depositor = &Depositor{Store: s.store, Node: s.node, Catalog: &s.catalog, ACME: s.root + "/acme", Folder: ConfigFolder{Path: etc, Root: s.root}}
}

// name gives paris a connector for each path. Only rome needs rome.secret.
func (s *site) name(paths ...string) {
	text := `{kind: RoutingGroup, name: g}
---
{kind: Server, name: paris, spec: {routingGroup: g}}
---
{kind: Server, name: rome, spec: {routingGroup: g}}
---
{kind: SMTPConnector, name: rome, spec: {routingGroup: g, localBridgeheads: [rome], credentials: {user: u, passwordFile: /etc/postroad/rome.secret}}}
`
	s.objects = must(document.DecodeYAML(strings.NewReader(text), "objects"))(s.T)
	for i, path := range paths {
		s.objects = append(s.objects, &directoryv1.Object{
			Metadata: &directoryv1.Metadata{Kind: directory.KindSMTPConnector, Name: fmt.Sprint("c", i)},
			Spec: &directoryv1.Object_SmtpConnector{SmtpConnector: &directoryv1.SMTPConnector{RoutingGroup: "g", Disabled: i%2 == 1,
				Credentials: &directoryv1.OutboundCredentials{User: "u", PasswordFile: path}}},
		})
	}
	for i, o := range s.objects {
		o.Metadata.Guid = fmt.Sprintf("00000000-0000-4000-8000-%012d", i+1)
	}
	s.catalog.conf = must(directory.NewConfiguration(1, s.objects))(s.T)
}

func (s *site) put(path, content string) {
	check(s.T, os.MkdirAll(filepath.Dir(s.root+path), 0o750))
	check(s.T, os.RemoveAll(s.root+path))
	check(s.T, os.WriteFile(s.root+path, []byte(content), 0o640))
}

// look lets the node look at its files a minute later.
func (s *site) look() error {
	s.now = s.now.Add(time.Minute)
	return errors.Join(s.depositor.update(s.Context(), s.now))
}

func (s *site) backup() *Backup {
	var file bytes.Buffer
	check(s.T, Write(&file, s.member, Contents{Created: time.Now(), Escrow: s.escrow, ACME: s.store, Origin: &directoryv1.BackupOrigin{Identity: "one"},
		Objects: func(add func([]*directoryv1.Object) error) error { return add(s.objects) }}))
	return must(Open(&file, s.key))(s.T)
}

// recovered returns what a new host gets from a backup that is made now.
func (s *site) recovered() map[string]string {
	root := newHost(s.T)
	must(s.backup().WriteFiles("paris", ConfigFolder{etc, root, -1, -1}))(s.T)
	return filesBelow(s.T, root)
}

func (s *site) states() map[string]FileState {
	states := map[string]FileState{}
	for _, f := range s.backup().FilesOf("paris") {
		states[f.Path] = f.State
	}
	return states
}

// The oracle remembers the last content that the node could read under each path, and the key that was valid then.
func TestBackupHasTheLastContentOfEachFile(t *testing.T) {
	paths := []string{etc + "/a.secret", etc + "/b.url", etc + "/passwords/c", "/srv/d.secret"}
	for seed := range uint64(8) {
		r := rand.New(rand.NewPCG(seed, 0))
		s := newSite(t, paths...)
		named := map[string]bool{paths[0]: true, paths[1]: true, paths[2]: true, paths[3]: true}
		onDisk, linked, want := map[string]string{}, map[string]bool{}, map[string]string{}
		for step := range 25 {
			path := paths[r.IntN(len(paths))]
			switch action := r.IntN(11); action {
			case 0, 1, 2, 3, 4:
				content := make([]byte, []int{0, 1, 20, 251, 252, 253, 3000}[r.IntN(7)]) // binary, as a keytab is
				for i := range content {
					content[i] = byte(r.IntN(3) * r.IntN(128))
				}
				s.put(path, string(content))
				onDisk[path], linked[path] = string(content), false
			case 5:
				check(t, os.RemoveAll(s.root+path))
				onDisk[path], linked[path] = "", false
			case 6:
				s.put(path, "")
				s.put(etc+"/target", "behind a link")
				check(t, errors.Join(os.Remove(s.root+path), os.Symlink(s.root+etc+"/target", s.root+path)))
				onDisk[path], linked[path] = "", true
			case 7:
				named[path] = !named[path]
				var now []string
				for _, p := range paths {
					if named[p] {
						now = append(now, p)
					}
				}
				s.name(now...)
			case 8:
				s.replaceHost()
				clear(onDisk)
				clear(linked)
			case 9:
				s.replaceKey()
				clear(want)
			case 10:
				s.restart()
			}
			check(t, s.look())
			for _, p := range paths[:3] {
				if !named[p] || linked[p] {
					delete(want, p)
				} else if onDisk[p] != "" {
					want[p] = onDisk[p]
				}
			}
			if got := s.recovered(); fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
				t.Fatalf("seed %d, step %d:\n got %q\nwant %q", seed, step, got, want)
			}
			before := s.store["paris"]
			s.restart()
			check(t, s.look())
			if !bytes.Equal(s.store["paris"], before) {
				t.Fatalf("seed %d, step %d: a restart has changed the deposit, and would cause a backup", seed, step)
			}
		}
	}
}

func TestBackupSaysWhyItLacksAFile(t *testing.T) {
	want := map[string]FileState{
		etc + "/kept": FileKept, etc + "/ca.pem": FileKept, etc + "/absent": FileMissing, etc + "/pipe": FileMissing, etc + "/folder": FileMissing,
		etc + "/link": FileElsewhere, etc + "/mounted/secret": FileElsewhere, "/etc/postroad-other/x": FileElsewhere, "relative": FileElsewhere,
		"/var/lib/postroad/etc/x": FileElsewhere, etc + "/node.key": FileOwn, etc + "/lost": FileOtherKey,
	}
	paths := []string{etc + "//./kept"}
	for path := range want {
		paths = append(paths, path)
	}
	s := newSite(t, paths...)
	for _, path := range []string{etc + "/kept", etc + "/ca.pem", etc + "/folder/x", "/run/secret", "/etc/postroad-other/x", "/var/lib/postroad/etc/x", etc + "/node.key", etc + "/lost"} {
		s.put(path, "secret")
	}
	check(t, errors.Join(syscall.Mkfifo(s.root+etc+"/pipe", 0o600), os.Symlink("kept", s.root+etc+"/link"), os.Symlink("../../run", s.root+etc+"/mounted")))
	check(t, s.look())
	check(t, os.Remove(s.root+etc+"/lost"))
	s.replaceKey()
	check(t, s.look())
	if got := s.states(); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
	if keys, has := s.backup().ACME["paris"]; !has || keys == nil || len(keys) > 0 {
		t.Errorf("a node without ACME keys has %v", keys)
	}
}

func TestDepositHelpsNobodyGuessAPassword(t *testing.T) {
	s := newSite(t, etc+"/a")
	deposited := func(password string) sealedFile {
		s.put(etc+"/a", password)
		check(t, s.look())
		d, _ := parseDeposit(s.store["paris"])
		return d.Files[etc+"/a"]
	}
	first := deposited("winter")
	if len(deposited("a much longer password of forty letters").Sealed) != len(first.Sealed) {
		t.Error("the size of the copy tells the length of the password")
	}
	known := deposited("winter")
	s.replaceHost()
	if bytes.Equal(deposited("winter").Digest, known.Digest) {
		t.Error("a host with another key could confirm the password from the digest")
	}
}

// Bound on a deposit: the largest files stay out.
func TestLargeFileDisplacesNothing(t *testing.T) {
	s := newSite(t, etc+"/small", etc+"/bundle", etc+"/large", etc+"/huge")
	s.put("/acme/account.key", "key")
	for name, size := range map[string]int{"small": 10, "bundle": 300 << 10, "large": 600 << 10, "huge": 3 << 20} {
		s.put(etc+"/"+name, strings.Repeat("x", size))
	}
	err := s.look()
	if err == nil || !strings.Contains(err.Error(), "/large is too large") || !strings.Contains(err.Error(), "/huge is too large") {
		t.Errorf("got %v", err)
	}
	got := s.recovered()
	if len(s.store["paris"]) > MaxDeposit || len(got) != 2 || len(got[etc+"/bundle"]) != 300<<10 || len(s.backup().ACME["paris"]) != 1 {
		t.Errorf("the deposit has %d bytes and %d files", len(s.store["paris"]), len(got))
	}
	before := s.store["paris"]
	if s.look() == nil || !bytes.Equal(s.store["paris"], before) {
		t.Error("the next look must report the same, and write nothing")
	}
}

// A node of 0.8.0 writes its own record, without the files, unless it finds this digest.
func TestDigestOfACMEKeysIsTheReleasedOne(t *testing.T) {
	s := newSite(t, etc+"/a")
	s.put("/acme/account.key", "key")
	s.put(etc+"/a", "secret")
	check(t, s.look())
	var released struct{ Digest []byte }
	check(t, json.Unmarshal(s.store["paris"], &released))
	if want := sha256.Sum256([]byte(s.escrow.Key + `{"account.key":"a2V5"}`)); !bytes.Equal(released.Digest, want[:]) {
		t.Error("the digest differs")
	}
}

func TestNodeWithoutItsConfigurationKeepsTheCopies(t *testing.T) {
	s := newSite(t, etc+"/a")
	s.put(etc+"/a", "secret")
	check(t, s.look())
	s.replaceHost()
	s.put("/acme/account.key", "key")
	s.catalog.conf = &directory.Configuration{}
	check(t, s.look())
	if got := s.recovered(); got[etc+"/a"] != "secret" {
		t.Errorf("got %q", got)
	}
}

func TestMoveToTheOtherLayoutKeepsTheCopies(t *testing.T) {
	s := newSite(t, etc+"/a")
	s.put(etc+"/a", "secret")
	check(t, s.look())
	s.replaceHost()
	s.depositor.Folder.Path = "/var/lib/postroad/etc"
	check(t, s.look())
	if got := s.recovered(); got[etc+"/a"] != "secret" {
		t.Errorf("got %q", got)
	}
}

// A member of 0.8.0 lets a node write another's deposit.
func TestNodeRepairsAReplacedCopy(t *testing.T) {
	s := newSite(t, etc+"/a")
	s.put(etc+"/a", "secret")
	check(t, s.look())
	d, _ := parseDeposit(s.store["paris"])
	d.Files[etc+"/a"] = sealedFile{Digest: d.Files[etc+"/a"].Digest, Sealed: must(seal(filePlaintext("paris", etc+"/a", []byte("forged")), s.escrow.Key))(t)}
	s.store["paris"] = must(json.Marshal(d))(t)
	s.now = s.now.Add(recheckDeposit)
	check(t, s.look())
	if got := s.recovered(); got[etc+"/a"] != "secret" {
		t.Errorf("got %q", got)
	}
}

// flaky is a Store that counts its reads, and can be down or refuse deposits.
type flaky struct {
	memory
	reads         int
	downloads     int
	down, refuses bool
}

func (f *flaky) Escrow(ctx context.Context) ([]byte, error) {
	f.reads++
	if f.down {
		return nil, context.DeadlineExceeded
	}
	return f.memory.Escrow(ctx)
}

func (f *flaky) Deposit(ctx context.Context, server string) ([]byte, error) {
	f.downloads++
	return f.memory.Deposit(ctx, server)
}

func (f *flaky) PutDeposit(ctx context.Context, server string, stored []byte) error {
	if f.refuses {
		return errors.New("refused")
	}
	return f.memory.PutDeposit(ctx, server, stored)
}

func TestDepositorCatchesUpAndThenRests(t *testing.T) {
	s := newSite(t, etc+"/a")
	store := &flaky{memory: s.store}
	core, logs := observer.New(zap.WarnLevel)
	s.depositor.Store, s.depositor.Log = store, zap.New(core)
	s.put(etc+"/a", "secret")
	// during runs the node for a stretch of virtual time, and returns how often it has asked etcd.
	during := func(d time.Duration) int {
		store.reads, store.downloads = 0, 0
		s.depositor.last = comparison{} // each stretch begins at the same virtual time
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithTimeout(t.Context(), d)
			defer stop()
			s.depositor.Run(ctx)
		})
		return store.reads
	}
	store.refuses = true
	during(time.Hour)
	if all := logs.All(); len(all) != 1 || all[0].Message != "backup_lacks_files" {
		t.Errorf("an hour of refusals has logged %v", all)
	}
	store.refuses = false
	if reads := during(time.Hour); reads > 90 || store.downloads > 1 || len(s.recovered()) != 1 {
		t.Errorf("an hour took %d reads and %d downloads, and gave %q", reads, store.downloads, s.recovered())
	}
	s.name()
	store.down = true
	check(t, s.look())
	store.down = false
	check(t, s.look())
	if d, _ := parseDeposit(s.store["paris"]); len(d.Files) > 0 {
		t.Error("the copy of a file that was given up during an outage has stayed")
	}
	if reads := during(time.Hour); reads != 1 {
		t.Errorf("a node without files has asked etcd %d times", reads)
	}
}
