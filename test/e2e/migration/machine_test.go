//go:build integration

package migration

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"flag"
	"fmt"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// onOwnMachine runs a subtest in a process with namespaces of its own, because init takes the usual ports and paths.
func onOwnMachine(t *testing.T, name string, run func(t *testing.T)) {
	const inside = "POSTROAD_TEST_MACHINE"
	t.Run(name, func(t *testing.T) {
		if os.Getenv(inside) != "" {
			harness.Command(t, "", "sh", "-ec", "ip link set lo up; ip address add 10.0.0.1/8 dev lo; ip address add 203.0.113.1/24 dev lo").OK(t)
			overlay(t, "/etc", "/var/lib", "/run", "/usr/local/bin")
			hideUsersFiles(t)
			run(t)
			return
		}
		t.Parallel()
		runtime.LockOSThread() // Pdeathsig follows the thread
		defer runtime.UnlockOSThread()
		cmd := exec.Command(os.Args[0], "-test.v", "-test.timeout=8m", "-test.run=^"+strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^")+"$",
			"-sites="+flag.Lookup("sites").Value.String(), "-seed="+flag.Lookup("seed").Value.String())
		// The folder is removed from outside, where nothing is mounted on it.
		cmd.Env = append(os.Environ(), inside+"="+t.TempDir())
		cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
			t.Fatalf("%v\n%s", err, out)
		}
	})
}

// overlay keeps all changes of these folders in memory, and within the test's mount namespace.
func overlay(t *testing.T, folders ...string) {
	layers := os.Getenv("POSTROAD_TEST_MACHINE")
	harness.Must(t, syscall.Mount("tmpfs", layers, "tmpfs", 0, ""))
	for i, folder := range folders {
		upper := filepath.Join(layers, fmt.Sprint("upper", i))
		work := filepath.Join(layers, fmt.Sprint("work", i))
		harness.Must(t, os.Mkdir(upper, 0o755))
		harness.Must(t, os.Mkdir(work, 0o755))
		harness.Must(t, syscall.Mount("overlay", folder, "overlay", 0, "lowerdir="+folder+",upperdir="+upper+",workdir="+work))
	}
	put(t, "/etc/resolv.conf", "nameserver 127.0.0.1\n")
	put(t, "/etc/hosts", "127.0.0.1 localhost\n10.0.0.1 "+hostName+"\n")
	put(t, "/etc/aliases", "")
}

// hideUsersFiles gives the test an empty /home and /var/mail, which it searches for delivered mail. The checkout may
// lie in a home folder, so the test continues in a second mount of it.
func hideUsersFiles(t *testing.T) {
	checkout := filepath.Join(os.Getenv("POSTROAD_TEST_MACHINE"), "checkout")
	harness.Must(t, os.Mkdir(checkout, 0o755))
	harness.Must(t, syscall.Mount(harness.Root(t), checkout, "", syscall.MS_BIND|syscall.MS_REC, ""))
	t.Chdir(filepath.Join(checkout, "test", "e2e", "migration"))
	for _, folder := range []string{"/home", "/var/mail"} {
		harness.Must(t, syscall.Mount("tmpfs", folder, "tmpfs", 0, "mode=755"))
	}
}

const hostName = "relay.corp.example.test"

// put writes a file of the machine. Postfix waits for as long as a file seems to be in the middle of being written.
func put(t *testing.T, path, text string) {
	harness.Must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	harness.Must(t, os.WriteFile(path+".new", []byte(text), 0o644))
	harness.Must(t, os.Chtimes(path+".new", time.Time{}, time.Now().Add(-time.Hour)))
	// The old file may be a link that leads out of the overlay, and a running Postfix must never miss /etc/group.
	harness.Must(t, os.Rename(path+".new", path))
}

// initRelay runs init as the guide does.
func initRelay(t *testing.T) {
	put(t, "/etc/passwd", harness.ReadFile(t, "/etc/passwd")+"postroad:x:6910:6910::/var/lib/postroad:\n")
	put(t, "/etc/group", harness.ReadFile(t, "/etc/group")+"postroad:x:6910:\n")
	for _, program := range []string{"postroad", "postroadctl"} {
		put(t, "/usr/local/bin/"+program, "")
		harness.Must(t, syscall.Mount(harness.Binary(t, program), "/usr/local/bin/"+program, "", syscall.MS_BIND, ""))
	}
	t.Setenv("POSTROAD_CONFIG", filepath.Join(t.TempDir(), "contexts"))
	cmd := exec.Command("/usr/local/bin/postroad", "init", "--foreground", "--type", "relay", "--domain", "corp.example.test", "--hostname", hostName,
		"--smart-host", "out.isp.example.test", "--admin", "ada")
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	p := harness.Start(t, cmd)
	t.Cleanup(func() { p.Stop() })
	p.Await(2*time.Minute, func() error {
		if _, err := os.Stat("/run/postroad/admin.sock"); err != nil {
			return err
		}
		return harness.Ctl(t, "", "get", "VirtualServer", "mx").Err()
	})
	// The package lets every user call sendmail.
	harness.Command(t, "", "sh", "-ec", "chmod o+x /var/lib/postroad; chmod 3733 /var/lib/postroad/pickup").OK(t)
}

// authority signs the certificates of all hosts. The machine trusts no other.
type authority struct{ tls.Certificate }

func newAuthority(t *testing.T) *authority {
	a := &authority{}
	a.Certificate = a.issue(t, "authority")
	put(t, "/etc/ssl/certs/ca-certificates.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.Leaf.Raw})))
	// The cases name these files. Each has a key, and then its certificate for NAME.example.test.
	for _, name := range []string{"first", "second"} {
		c := a.issue(t, name+".example.test")
		key, err := x509.MarshalPKCS8PrivateKey(c.PrivateKey)
		harness.Must(t, err)
		put(t, "/etc/ssl/"+name+".pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))+
			string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Leaf.Raw})))
	}
	return a
}

func (a *authority) issue(t *testing.T, name string) tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	harness.Must(t, err)
	c := &x509.Certificate{SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name}, DNSNames: []string{name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour), IsCA: a.Leaf == nil, BasicConstraintsValid: true}
	parent, signer := a.Leaf, a.PrivateKey
	if c.IsCA {
		parent = c
		signer = key
		c.KeyUsage = x509.KeyUsageCertSign
	}
	der, err := x509.CreateCertificate(rand.Reader, c, parent, key.Public(), signer)
	harness.Must(t, err)
	leaf, err := x509.ParseCertificate(der)
	harness.Must(t, err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// elsewhere runs listen in another network namespace, which has 198.51.100.0/24. Postroad takes port 25 of all addresses in this one.
func elsewhere(t *testing.T, listen func() error) {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		here, err := os.Open("/proc/thread-self/ns/net")
		if err == nil {
			defer here.Close()
			err = syscall.Unshare(syscall.CLONE_NEWNET)
		}
		if err == nil {
			cmd := exec.Command("sh", "-ec", `ip link add inside type veth peer name outside netns /proc/self/fd/3
				ip link set lo up; ip link set inside up; ip address add 198.51.100.1/24 dev lo
				ip address add 192.0.2.2/30 dev inside; ip route add default via 192.0.2.1; ip address add 2001:db8::2/64 dev inside nodad`)
			cmd.ExtraFiles = []*os.File{here}
			cmd.Stderr = os.Stderr
			err = cmd.Run()
		}
		if err == nil {
			err = listen()
		}
		done <- err
	}()
	harness.Must(t, <-done)
	harness.Command(t, "", "sh", "-ec", "ip link set outside up; ip address add 192.0.2.1/30 dev outside; ip route add 198.51.100.0/24 via 192.0.2.2").OK(t)
	harness.Command(t, "", "ip", "address", "add", "2001:db8::1/64", "dev", "outside", "nodad").OK(t)
}
