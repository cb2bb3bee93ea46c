package trust

import (
	"crypto/rand"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func check[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// oldRoot makes a root with a path length of 0, as released versions did.
func oldRoot(t *testing.T) *Authority {
	a := check(OpenAuthority(t.TempDir(), "example", time.Now()))
	template := *a.cert
	template.MaxPathLen = 0
	template.MaxPathLenZero = true
	der := check(x509.CreateCertificate(rand.Reader, &template, &template, a.key.Public(), a.key))
	if err := writeCert(filepath.Join(a.dir, AuthorityCert), der); err != nil {
		t.Fatal(err)
	}
	return check(OpenAuthority(a.dir, "example", time.Now()))
}

func newRoot(t *testing.T) *Authority {
	return check(OpenAuthority(t.TempDir(), "example", time.Now()))
}

func hostAuthorityOf(root *Authority) *Authority {
	key := check(NewKey())
	return check(HostAuthority(check(root.SignHostAuthority("paris-1", key.Public(), time.Now())), key))
}

func leafOf(a *Authority, role Role, name string, at time.Time) *x509.Certificate {
	return check(a.Sign(Name{"example", role, name}, check(NewKey()).Public(), nil, at, time.Hour))
}

func judgeOf(t *testing.T, root *Authority, folder string) *Identity {
	dir := t.TempDir()
	f := Files{filepath.Join(root.dir, AuthorityCert), filepath.Join(dir, "crt"), filepath.Join(dir, "key")}
	if err := root.Issue(Name{"example", RoleServer, "judge"}, nil, f.Cert, f.Key, time.Now()); err != nil {
		t.Fatal(err)
	}
	return check(Open(f, folder))
}

func TestWhoIsBelieved(t *testing.T) {
	for age, makeRoot := range map[string]func(*testing.T) *Authority{"released root": oldRoot, "new root": newRoot} {
		t.Run(age, func(t *testing.T) {
			type chain = []*x509.Certificate
			now := time.Now()
			root := makeRoot(t)
			next := newRoot(t)
			stranger := newRoot(t)
			host := hostAuthorityOf(root)
			nextHost := hostAuthorityOf(next)
			strangeHost := hostAuthorityOf(stranger)
			successor := check(root.SignSuccessor(next.cert, now))
			usurper := check(host.SignSuccessor(stranger.cert, now))
			node := leafOf(host, RoleServer, "oslo-1", now)
			admin := leafOf(root, RoleAdmin, "ada", now)
			nextNode := chain{leafOf(nextHost, RoleServer, "oslo-1", now), nextHost.cert, successor}
			knows := func(c *x509.Certificate) Record { return Record{Authorities: [][]byte{c.Raw}} }
			without := func(c *x509.Certificate) Record { return Record{Withdrawn: []Withdrawal{{Key: KeyOf(c)}}} }
			removed := Record{Withdrawn: []Withdrawal{{Role: RoleServer, Name: "oslo-1", At: now}}}

			for _, c := range []struct {
				name    string
				learns  []Record
				chain   chain
				refusal string
			}{
				{"node of the host authority", nil, chain{node, host.cert}, ""},
				{"member of the host authority", nil, chain{leafOf(host, RoleMember, "oslo-1", now), host.cert}, ""},
				{"host authority known from the record", []Record{knows(host.cert)}, chain{node}, ""},
				{"administrator of the host authority", nil, chain{leafOf(host, RoleAdmin, "eve", now), host.cert}, "only for nodes"},
				{"viewer of a known host authority", []Record{knows(host.cert)}, chain{leafOf(host, RoleViewer, "eve", now)}, "only for nodes"},
				{"the host authority itself", nil, chain{host.cert}, "names no holder"},
				{"successor made by the host authority", []Record{knows(host.cert), knows(usurper)}, chain{leafOf(stranger, RoleAdmin, "eve", now), usurper, host.cert}, "not signed"},
				{"a stranger's host authority", []Record{knows(strangeHost.cert)}, chain{leafOf(strangeHost, RoleServer, "oslo-1", now), strangeHost.cert}, "not signed"},
				{"withdrawn key", []Record{without(admin)}, chain{admin}, "withdrawn"},
				{"another withdrawn key", []Record{without(admin)}, chain{node, host.cert}, ""},
				{"withdrawn holder", []Record{removed}, chain{node, host.cert}, "withdrawn"},
				{"holder added again", []Record{removed}, chain{leafOf(host, RoleServer, "oslo-1", now.Add(time.Second)), host.cert}, ""},
				{"withdrawn host authority", []Record{knows(host.cert), without(host.cert)}, chain{node}, "withdrawn"},
				{"successor shown", nil, nextNode, ""},
				{"successor outlives its signer", []Record{knows(successor), without(root.cert)}, nextNode, ""},
				{"retired root", []Record{knows(successor), without(root.cert)}, chain{admin}, "withdrawn"},
				{"host authority of a retired root", []Record{knows(host.cert), without(root.cert)}, chain{node, host.cert}, "withdrawn"},
				{"a retired root names no successor", []Record{without(root.cert), knows(successor)}, chain{leafOf(next, RoleAdmin, "eve", now)}, "not signed"},
			} {
				t.Run(c.name, func(t *testing.T) {
					id := judgeOf(t, root, "")
					for _, r := range c.learns {
						check(id.Learn(r))
					}
					_, err := id.Verify(c.chain)
					if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
						t.Errorf("Verify says %v, want %q", err, c.refusal)
					}
					if err := id.Withdrawn(c.chain); (err != nil) != (c.refusal == "withdrawn") {
						t.Errorf("Withdrawn says %v", err)
					}
				})
			}
		})
	}
}

func TestRecordSurvivesARestart(t *testing.T) {
	root := newRoot(t)
	folder := filepath.Join(t.TempDir(), "trust")
	admin := leafOf(root, RoleAdmin, "ada", time.Now())
	record := Record{[][]byte{hostAuthorityOf(root).cert.Raw}, []Withdrawal{{Key: KeyOf(admin)}}}
	id := judgeOf(t, root, folder)
	changed := id.Changed()
	if !check(id.Learn(record)) || check(id.Learn(record)) || check(id.Learn(Record{})) {
		t.Error("only the first record is news")
	}
	<-changed

	id = judgeOf(t, root, folder)
	if _, err := id.Verify([]*x509.Certificate{admin}); err == nil {
		t.Error("the withdrawal is forgotten")
	}
	if _, server := id.Issuer(); server != "paris-1" {
		t.Errorf("the issuer is %q", server)
	}

	if err := os.WriteFile(filepath.Join(folder, recordFile), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(id.files, folder); err == nil || !strings.Contains(err.Error(), recordFile) {
		t.Errorf("a broken record gives %v", err)
	}
}
