package vserver

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// countedCache returns a cache that checks passwords with verify, and the number of those checks.
func countedCache(verify func(*directoryv1.ScramKeys, string) bool) (*passwordCache, *atomic.Int64) {
	c := newPasswordCache()
	hashes := &atomic.Int64{}
	c.verify = func(keys *directoryv1.ScramKeys, password string) bool {
		hashes.Add(1)
		return verify(keys, password)
	}
	return c, hashes
}

// cheapAccount has keys for cheapVerify, because thousands of real hashes would take too long.
func cheapAccount(salt, password string) *directoryv1.Account {
	return &directoryv1.Account{Keys: &directoryv1.ScramKeys{
		Salt: []byte(salt), Iterations: 4096, StoredKey: fmt.Appendf(nil, "%32s", password), ServerKey: make([]byte, 32),
	}}
}

func cheapVerify(keys *directoryv1.ScramKeys, password string) bool {
	return bytes.Equal(keys.GetStoredKey(), fmt.Appendf(nil, "%32s", password))
}

// loginDesk is a Set whose clients come through pipes, so that it can run in virtual time.
type loginDesk struct {
	t      rapid.TB
	book   *book
	set    *Set
	cache  *passwordCache
	hashes *atomic.Int64
}

func newLoginDesk(t rapid.TB, b *book) *loginDesk {
	d := &loginDesk{t: t, book: b}
	d.cache, d.hashes = countedCache(cheapVerify)
	listen := func(string) (net.Listener, error) { return listener{make(chan struct{}), &sync.Once{}}, nil }
	d.set = NewSet(Deps{Self: guid(2), Directory: b, Submitter: &tray{}, Listen: listen, passwordCache: d.cache})
	if err := d.set.Start(); err != nil {
		t.Fatal(err)
	}
	return d
}

func (d *loginDesk) close() {
	if err := d.set.Shutdown(context.Background()); err != nil {
		d.t.Error(err)
	}
}

// setAccounts is like book.set, but stores the keys as they are given.
func setAccounts(t rapid.TB, b *book, accounts map[string]*directoryv1.Account) {
	yaml := base + fmt.Sprintf(anyVirtualServer, guarded)
	for name := range accounts {
		yaml += "---\nkind: Account\nname: " + name + "\nspec: {}\n"
	}
	objs, err := document.DecodeYAML(strings.NewReader(yaml), "test")
	if err != nil {
		t.Fatal(err)
	}
	for i, o := range objs {
		o.Metadata.Guid = guid(i).String()
		if a := o.GetAccount(); a != nil {
			proto.Merge(a, accounts[o.Metadata.Name])
		}
	}
	conf, err := directory.NewConfiguration(1, objs)
	if err != nil {
		t.Fatal(err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.conf = conf
}

// addressedPipe gives a pipe the addresses of a TCP connection.
type addressedPipe struct {
	net.Conn
	client string
}

func (p addressedPipe) RemoteAddr() net.Addr {
	return &net.TCPAddr{IP: net.ParseIP(p.client), Port: 1025}
}
func (p addressedPipe) LocalAddr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 25}
}

// send opens a connection, says EHLO and a command, and leaves the command's reply unread.
func (d *loginDesk) send(client, command string) *typist {
	near, far := net.Pipe()
	for _, v := range d.set.running {
		go v.engine.ServeConn(addressedPipe{far, client})
	}
	p := &typist{conn: near, in: bufio.NewReader(near)}
	for _, line := range []string{"EHLO c.example", command} {
		p.reply()
		if _, err := io.WriteString(near, line+"\r\n"); err != nil {
			d.t.Fatal(err)
		}
	}
	return p
}

// try sends a command, and a second line if the server asks for it. It returns the last reply, and the number of hashes
// that the dialogue has cost.
func (d *loginDesk) try(client string, lines ...string) (reply string, hashes int64) {
	before := d.hashes.Load()
	p := d.send(client, lines[0])
	defer p.conn.Close()
	reply = p.reply()
	if strings.HasPrefix(reply, "334") {
		io.WriteString(p.conn, lines[1]+"\r\n") // a failure shows in the reply
		reply = p.reply()
	}
	return reply, d.hashes.Load() - before
}

func (d *loginDesk) expect(user, password, want string, wantHashes int64) {
	d.t.Helper()
	reply, hashes := d.try("192.0.2.1", "AUTH PLAIN "+plain(user, password))
	if !strings.HasPrefix(reply, want) || hashes != wantHashes {
		d.t.Fatalf("%s with %q: %q after %d hashes, want %s after %d", user, password, reply, hashes, want, wantHashes)
	}
}

// withAliceCached runs a test in virtual time, just after Alice's first login.
func withAliceCached(t *testing.T, test func(t *testing.T, d *loginDesk)) {
	synctest.Test(t, func(t *testing.T) {
		b := &book{}
		setAccounts(t, b, map[string]*directoryv1.Account{"alice": cheapAccount("salt", "s3cret")})
		d := newLoginDesk(t, b)
		defer d.close()
		d.expect("alice", "s3cret", "235", 1)
		test(t, d)
	})
}

// The oracle is a second node, whose cache is emptied before each login. Both have the same lockouts.
func TestPasswordCacheChangesNoReply(t *testing.T) {
	names := rapid.SampledFrom([]string{"alice", "bob"})
	passwords := rapid.SampledFrom([]string{"s3cret", "s3cret2", "other"})
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			accounts := map[string]*directoryv1.Account{"alice": cheapAccount("a", "s3cret"), "bob": cheapAccount("b", "other")}
			b := &book{}
			setAccounts(t, b, accounts)
			cached := newLoginDesk(t, b)
			defer cached.close()
			oracle := newLoginDesk(t, b)
			defer oracle.close()
			hashedAt := map[string]time.Time{} // by salt and stored key

			login := func(t *rapid.T, name, password string) {
				client := rapid.SampledFrom([]string{"192.0.2.1", "192.0.2.2"}).Draw(t, "client")
				lines := []string{"AUTH PLAIN " + plain(name, password)}
				if rapid.Bool().Draw(t, "LOGIN") {
					lines = []string{"AUTH LOGIN " + b64(name), b64(password)}
				}
				clear(oracle.cache.entries)
				var want string
				var wantHashes int64
				// Both nodes answer at once, so that the delay after a failure ends their windows at the same time.
				var asking sync.WaitGroup
				asking.Go(func() { want, wantHashes = oracle.try(client, lines...) })
				got, hashes := cached.try(client, lines...)
				asking.Wait()
				// The oracle runs the same code, so it is itself compared with the bare check.
				keys := accounts[name].GetKeys()
				right := cheapVerify(keys, password) && !accounts[name].GetDisabled()
				accepted := strings.HasPrefix(want, "235")
				if !strings.HasPrefix(want, "454") && (accepted != right || wantHashes != 1) {
					t.Fatalf("the oracle says %q after %d hashes, but the bare check says %t", want, wantHashes, right)
				}
				if accepted {
					id := fmt.Sprint(keys.GetSalt(), keys.GetStoredKey())
					if time.Since(hashedAt[id]) < passwordCacheLifetime {
						wantHashes = 0
					} else {
						hashedAt[id] = time.Now()
					}
				}
				if got != want || hashes != wantHashes {
					t.Fatalf("%q after %d hashes, want %q after %d", got, hashes, want, wantHashes)
				}
			}
			change := func(edit func(t *rapid.T, name string)) func(*rapid.T) {
				return func(t *rapid.T) {
					edit(t, names.Draw(t, "name"))
					setAccounts(t, b, accounts)
				}
			}
			t.Repeat(map[string]func(*rapid.T){
				"guess": func(t *rapid.T) { login(t, names.Draw(t, "name"), passwords.Draw(t, "password")) },
				"login": func(t *rapid.T) {
					name := names.Draw(t, "name")
					login(t, name, strings.TrimSpace(string(accounts[name].GetKeys().GetStoredKey())))
				},
				"set password": change(func(t *rapid.T, name string) {
					locked := accounts[name].GetDisabled()
					accounts[name] = cheapAccount(rapid.SampledFrom([]string{"a", "b"}).Draw(t, "salt"), passwords.Draw(t, "password"))
					accounts[name].Disabled = locked
				}),
				"lock or unlock": change(func(_ *rapid.T, name string) {
					if a := accounts[name]; a != nil {
						a.Disabled = !a.Disabled
					}
				}),
				"delete": change(func(_ *rapid.T, name string) { delete(accounts, name) }),
				"wait": func(t *rapid.T) {
					time.Sleep(time.Duration(rapid.IntRange(1, 6).Draw(t, "minutes")) * time.Minute)
					if rapid.Bool().Draw(t, "sweep") {
						cached.cache.forgetExpired()
					}
				},
			})
		})
	})
}

func TestRealPasswordIsHashedOnceForAllVirtualServers(t *testing.T) {
	cache, hashes := countedCache(newPasswordCache().verify)
	second := "---\nkind: VirtualServer\nname: second\nspec: {server: paris-1, bindings: ['127.0.0.2:0']" + guarded + "}\n"
	s := newSite(t, guarded, accounts+second, func(d *Deps) { d.passwordCache = cache })
	for _, a := range s.set.Addresses() {
		p := dial(t, a.Addr.String())
		p.begin()
		p.say("AUTH PLAIN "+plain("alice", "wrong"), "535")
		p.say("AUTH PLAIN "+plain("ALICE", "s3cret"), "235")
	}
	if hashes.Load() != 3 {
		t.Errorf("%d hashes, want one for each wrong password and one for the right one", hashes.Load())
	}
}

func TestWrongPasswordsPayAndEvictNothing(t *testing.T) {
	withAliceCached(t, func(_ *testing.T, d *loginDesk) {
		for range 2 {
			d.expect("alice", "wrong", "535", 1)
			d.expect("nobody", "s3cret", "535", 1)
			d.expect("alice", "s3cret", "235", 0)
		}
	})
}

func TestChangedAccountPaysForItsCachedPassword(t *testing.T) {
	locked := cheapAccount("salt", "s3cret")
	locked.Disabled = true
	for name, accounts := range map[string]map[string]*directoryv1.Account{
		"locked":       {"alice": locked},
		"new password": {"alice": cheapAccount("salt", "other")},
		"no password":  {"alice": {Dovecot: true}},
		"deleted":      nil,
	} {
		t.Run(name, func(t *testing.T) {
			withAliceCached(t, func(t *testing.T, d *loginDesk) {
				setAccounts(t, d.book, accounts)
				d.expect("alice", "s3cret", "535", 1)
				d.expect("alice", "s3cret", "535", 1)
			})
		})
	}
}

// A client can tell a miss by the lack of a quick answer, so it must gain nothing by hanging up.
func TestAbandonedGuessesLockOutACachedPassword(t *testing.T) {
	withAliceCached(t, func(_ *testing.T, d *loginDesk) {
		hashDone := make(chan struct{})
		d.cache.verify = func(keys *directoryv1.ScramKeys, password string) bool {
			<-hashDone
			return cheapVerify(keys, password)
		}
		abandon := func(password string) {
			d.send("192.0.2.1", "AUTH PLAIN "+plain("alice", password)).conn.Close()
			synctest.Wait()
		}
		abandon("one")
		abandon("two")
		abandon("three")
		d.expect("alice", "s3cret", "235", 0) // a hit waits for no hash below the limit
		abandon("four")
		waiting := d.send("192.0.2.1", "AUTH PLAIN "+plain("alice", "s3cret"))
		defer waiting.conn.Close()
		synctest.Wait()
		close(hashDone)
		if reply := waiting.reply(); !strings.HasPrefix(reply, "454") {
			d.t.Errorf("the fifth guess gets %q", reply)
		}
		d.expect("alice", "s3cret", "454", 0)
	})
}

func TestHitDoesNotExtendACachedPassword(t *testing.T) {
	withAliceCached(t, func(_ *testing.T, d *loginDesk) {
		time.Sleep(passwordCacheLifetime - 1)
		d.expect("alice", "s3cret", "235", 0)
		time.Sleep(time.Nanosecond)
		d.expect("alice", "s3cret", "235", 1)
		d.expect("alice", "s3cret", "235", 0)
	})
}

func TestIdleNodeForgetsExpiredPasswords(t *testing.T) {
	withAliceCached(t, func(t *testing.T, d *loginDesk) {
		go d.set.Run(t.Context())
		keptAfter := func(wait time.Duration) int {
			time.Sleep(wait)
			synctest.Wait()
			d.cache.mu.Lock()
			defer d.cache.mu.Unlock()
			return len(d.cache.entries)
		}
		if keptAfter(passwordCacheLifetime-time.Second) != 1 {
			t.Error("the digest is dropped early")
		}
		if keptAfter(passwordSweepInterval) != 0 {
			t.Error("the expired digest is kept")
		}
	})
}

func TestPasswordDigestsDiffer(t *testing.T) {
	c := newPasswordCache()
	keys := func(salt string, iterations int32, stored, server string) *directoryv1.ScramKeys {
		return &directoryv1.ScramKeys{Salt: []byte(salt), Iterations: iterations, StoredKey: []byte(stored), ServerKey: []byte(server)}
	}
	seen := map[passwordDigest]string{}
	for name, digest := range map[string]passwordDigest{
		"original":             c.digest(keys("ab", 1, "cd", "ef"), "gh"),
		"salt":                 c.digest(keys("xb", 1, "cd", "ef"), "gh"),
		"iterations":           c.digest(keys("ab", 2, "cd", "ef"), "gh"),
		"stored key":           c.digest(keys("ab", 1, "xd", "ef"), "gh"),
		"server key":           c.digest(keys("ab", 1, "cd", "xf"), "gh"),
		"password":             c.digest(keys("ab", 1, "cd", "ef"), "xh"),
		"end of salt":          c.digest(keys("a", 1, "bcd", "ef"), "gh"),
		"end of stored key":    c.digest(keys("ab", 1, "c", "def"), "gh"),
		"end of server key":    c.digest(keys("ab", 1, "cd", "e"), "fgh"),
		"secret of the digest": newPasswordCache().digest(keys("ab", 1, "cd", "ef"), "gh"),
	} {
		if other, ok := seen[digest]; ok {
			t.Errorf("%q and %q have the same digest", name, other)
		}
		seen[digest] = name
	}
}

func TestPasswordCacheIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, hashes := countedCache(cheapVerify)
		const logins = maxCachedPasswords + 100
		var last *directoryv1.Account
		for i := range logins {
			last = cheapAccount(fmt.Sprint(i), "s3cret")
			c.accepts(last, "s3cret")
			c.accepts(last, "s3cret")
		}
		if len(c.entries) != maxCachedPasswords || hashes.Load() != logins {
			t.Errorf("%d entries after %d hashes", len(c.entries), hashes.Load())
		}
		time.Sleep(passwordCacheLifetime)
		c.accepts(last, "s3cret")
		if len(c.entries) != maxCachedPasswords {
			t.Errorf("%d entries after one was renewed", len(c.entries))
		}
	})
}

func TestPasswordCacheServesManyGoroutines(t *testing.T) {
	c := newPasswordCache()
	c.verify = cheapVerify
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for i := range 2000 {
				password := fmt.Sprint("password", i)
				a := cheapAccount("salt", password)
				if !c.accepts(a, password) || c.accepts(a, "wrong") || !c.accepts(a, password) {
					t.Errorf("wrong answer for account %d", i)
				}
				if i%100 == 0 {
					c.forgetExpired()
				}
			}
		})
	}
	wg.Wait()
}
