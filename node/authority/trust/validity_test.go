package trust

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/linkstate"
)

// requireReason checks an error as other parts read it: link state carries its last clause
// only, and the advice follows from its words.
func requireReason(t *testing.T, err error, want string, fault phrase.Fault) {
	t.Helper()
	if err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Fatalf("%v, want %q", err, want)
	}
	text := err.Error()
	if last := text[strings.LastIndex(text, ": ")+2:]; len(last) > linkstate.MaxReason {
		t.Errorf("link state would cut off %q", last)
	}
	if got := phrase.FaultOf(text); got != fault {
		t.Errorf("%q is fault %d, want %d", text, got, fault)
	}
}

// Both ends name the holder of the certificate that has expired, and the date.
func TestExpiredCertificateIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, dir := authority(t, "example")
		paris := issue(t, a, dir, Name{"example", RoleServer, "paris-1"})
		b, otherDir := authority(t, "example")
		impostor := issue(t, b, otherDir, Name{"example", RoleServer, "paris-1"})
		time.Sleep(HolderLife + time.Hour)
		oslo := issue(t, a, dir, Name{"example", RoleServer, "oslo-1"})

		err, _ := handshake(oslo.ClientTLS("paris-1"), paris.ServerTLS())
		requireReason(t, err, "server paris-1: peer certificate expired 2001-02-01", phrase.FaultPeerExpired)
		err, _ = handshake(paris.ClientTLS("oslo-1"), oslo.ServerTLS())
		requireReason(t, err, "server paris-1: own certificate expired 2001-02-01", phrase.FaultOwnExpired)
		err, _ = handshake(oslo.ClientTLS("paris-1"), impostor.ServerTLS())
		requireReason(t, err, "not signed by the cluster CA", phrase.FaultUntrusted)

		rome := issue(t, b, otherDir, Name{"example", RoleServer, "rome-1"})
		trusting := rome.ClientTLS("")
		trusting.VerifyConnection = nil
		err, _ = handshake(trusting, oslo.ServerTLS())
		requireReason(t, err, "bad certificate", phrase.FaultRejected)
	})
}

func TestExpiredAuthorityIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, dir := authority(t, "example")
		ends := time.Now().Add(authorityLife)
		time.Sleep(authorityLife - time.Hour)
		paris := issue(t, a, dir, Name{"example", RoleServer, "paris-1"})
		if u := paris.InUse(); !u.AuthorityEnds.Equal(ends) || !u.CertEnds.Equal(time.Now().Add(HolderLife)) || u.Fault != nil {
			t.Errorf("in use: %+v", u)
		}
		time.Sleep(2 * time.Hour)
		err, _ := handshake(paris.ClientTLS(""), paris.ServerTLS())
		requireReason(t, err, "the cluster's authority: CA certificate expired 2009-12-29", phrase.FaultCAExpired)
		if _, err := Load(paris.files); err == nil || !strings.Contains(err.Error(), "make a new authority") {
			t.Errorf("load: %v", err)
		}
		if err := a.Issue(paris.Name, nil, paris.files.Cert, paris.files.Key, time.Now()); err == nil || !strings.Contains(err.Error(), "expired on 2009-12-29") {
			t.Errorf("issue: %v", err)
		}
	})
}

func TestClientFollowsItsFiles(t *testing.T) {
	a, dir := authority(t, "example")
	paris := issue(t, a, dir, Name{"example", RoleServer, "paris-1"})
	b, otherDir := authority(t, "example")
	service := issue(t, b, otherDir, Name{"example", RoleServer, "etcd"})
	c, err := LoadClient(paris.files)
	if err != nil {
		t.Fatal(err)
	}
	connect := func() error {
		conf := c.TLS()
		conf.ServerName = "localhost"
		err, _ := handshake(conf, service.MailTLS())
		return err
	}
	if err := connect(); err == nil || phrase.FaultOf(err.Error()) != phrase.FaultUntrusted {
		t.Errorf("a service of an unknown authority: %v", err)
	}
	own, errOwn := os.ReadFile(paris.files.CA)
	other, errOther := os.ReadFile(filepath.Join(otherDir, AuthorityCert))
	if err := errors.Join(errOwn, errOther, os.WriteFile(paris.files.CA, append(own, other...), 0o644)); err != nil {
		t.Fatal(err)
	}
	if changed, err := c.Reload(); !changed || err != nil || connect() != nil {
		t.Errorf("with both authorities: changed %v, %v, %v", changed, err, connect())
	}
	if err := os.WriteFile(paris.files.CA, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Reload(); err == nil || c.InUse().Fault == nil || connect() != nil {
		t.Errorf("with an empty file: %v, %+v, %v", err, c.InUse(), connect())
	}
}
