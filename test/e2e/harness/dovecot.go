package harness

import (
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Dovecot is an instance that takes mail by LMTP into maildirs.
type Dovecot struct {
	t    testing.TB
	Port int
	dir  string

	network, address string
	cmd              *exec.Cmd // nil while it is stopped
}

// StartDovecot runs Dovecot's LMTP service. Every user of the list exists;
// others are refused by LMTP, for each recipient alone.
func StartDovecot(t testing.TB, users ...string) *Dovecot {
	t.Helper()
	return StartDovecotAt(t, Ports(t, 1), users...)
}

// WithQuota is a user whose mailbox takes so many octets.
func WithQuota(user string, octets int) string {
	return fmt.Sprintf("%s:::::::userdb_quota_rule=*:bytes=%d", user, octets)
}

// StartDovecotAt runs it on a given port.
func StartDovecotAt(t testing.TB, port int, users ...string) *Dovecot {
	t.Helper()
	Program(t, "/usr/lib/dovecot/lmtp")
	dir, err := os.MkdirTemp("", "postroad-dovecot-") // reachable by Dovecot's users, see StartPostfix
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	d := &Dovecot{t: t, Port: port, dir: dir}
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	mail := filepath.Join(dir, "mail")
	if err := os.Mkdir(mail, 0o777); err != nil {
		t.Fatal(err)
	}
	Command(t, "", "chown", "nobody", mail).OK(t)
	passwd := ""
	for _, u := range users {
		if !strings.Contains(u, ":") {
			u += "::::::"
		}
		passwd += u + "\n"
	}
	d.file("passwd", passwd)
	d.file("dovecot.conf", fmt.Sprintf(`protocols = lmtp
base_dir = %[1]s/run
state_dir = %[1]s/state
instance_name = postroad-%[2]d
log_path = %[1]s/log
ssl = no
mail_location = maildir:%[1]s/mail/%%u
mail_uid = nobody
mail_gid = nogroup
first_valid_uid = 1
auth_username_format = %%Lu
postmaster_address = postmaster@dovecot.test
default_internal_user = dovecot
default_login_user = dovenull
mail_plugins = quota
plugin {
  quota = maildir:User quota
}
userdb {
  driver = passwd-file
  args = username_format=%%u %[1]s/passwd
  override_fields = uid=nobody gid=nogroup home=%[1]s/mail/%%u
}
passdb {
  driver = static
  args = nopassword=y
}
service lmtp {
  inet_listener lmtp {
    address = 127.0.0.1
    port = %[2]d
  }
}
service stats {
  unix_listener stats-writer {
    mode = 0666
  }
}
`, dir, d.Port))
	d.begin("tcp", d.Address())
	return d
}

// begin runs Dovecot until the test ends. It is ready when it listens at the address.
func (d *Dovecot) begin(network, address string) {
	d.t.Helper()
	d.network, d.address = network, address
	d.t.Cleanup(func() {
		d.Stop()
		if d.t.Failed() {
			b, _ := os.ReadFile(filepath.Join(d.dir, "log"))
			d.t.Logf("dovecot log:\n%s", b)
		}
	})
	d.Start()
}

// Start runs Dovecot again after Stop. It does nothing while Dovecot runs.
func (d *Dovecot) Start() {
	d.t.Helper()
	if d.cmd != nil {
		return
	}
	cmd := exec.Command(Program(d.t, "/usr/sbin/dovecot"), "-F", "-c", filepath.Join(d.dir, "dovecot.conf"))
	if err := cmd.Start(); err != nil {
		d.t.Fatal(err)
	}
	d.cmd = cmd
	Eventually(d.t, 20*time.Second, func() error {
		c, err := net.Dial(d.network, d.address)
		if err == nil {
			c.Close()
		}
		return err
	})
}

// Stop ends Dovecot.
func (d *Dovecot) Stop() {
	if d.cmd != nil {
		_ = d.cmd.Process.Signal(syscall.SIGTERM)
		_ = d.cmd.Wait()
		d.cmd = nil
	}
}

// StartDovecotAuth runs Dovecot's authentication service alone, for users with
// their passwords.
func StartDovecotAuth(t testing.TB, users map[string]string) *DovecotAuth {
	t.Helper()
	passwd := ""
	for u, password := range users {
		passwd += u + ":{PLAIN.HEX}" + hex.EncodeToString([]byte(password)) + "\n"
	}
	return StartDovecotPasswd(t, passwd)
}

// StartDovecotPasswd runs the authentication service for lines of the form "user:{SCHEME}hash". Lines for dovecot.conf may be added.
func StartDovecotPasswd(t testing.TB, passwd string, settings ...string) *DovecotAuth {
	t.Helper()
	return startDovecotAuth(t, "plain login", "passwd-file", "scheme=PLAIN username_format=%u", passwd, settings...)
}

// StartDovecotOAuth runs the authentication service with OAUTHBEARER alone. It asks a URL about each token.
func StartDovecotOAuth(t testing.TB, introspection string) *DovecotAuth {
	t.Helper()
	return startDovecotAuth(t, "oauthbearer", "oauth2", "",
		"introspection_mode = post\nintrospection_url = "+introspection+"/\nactive_attribute = active\nactive_value = true\n")
}

// startDovecotAuth gives the driver of the password database its arguments, and then a file with a text.
func startDovecotAuth(t testing.TB, mechanisms, driver, args, text string, settings ...string) *DovecotAuth {
	t.Helper()
	dir, err := os.MkdirTemp("", "postroad-dovecot-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	d := &Dovecot{t: t, dir: dir}
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	d.file("passwd", text)
	d.file("dovecot.conf", fmt.Sprintf(`protocols =
base_dir = %[1]s/run
state_dir = %[1]s/state
instance_name = postroad-auth-%[2]d
log_path = %[1]s/log
ssl = no
auth_mechanisms = %[3]s
auth_username_format = %%Lu
auth_failure_delay = 0
auth_verbose = yes
default_internal_user = dovecot
default_login_user = dovenull
passdb {
  driver = %[4]s
  args = %[5]s %[1]s/passwd
}
userdb {
  driver = static
  args = uid=nobody gid=nogroup home=/nonexistent
}
service anvil {
  unix_listener anvil-auth-penalty {
    mode = 0 # no growing delays: tests guess
  }
}
service auth {
  unix_listener auth-postroad {
    mode = 0666
  }
}
service stats {
  unix_listener stats-writer {
    mode = 0666
  }
}
`, dir, os.Getpid(), mechanisms, driver, args)+strings.Join(settings, "\n")+"\n")
	a := &DovecotAuth{d}
	d.begin("unix", a.AuthSocket())
	return a
}

// DovecotAuth is an authentication service.
type DovecotAuth struct{ d *Dovecot }

// AuthSocket is the path of its auth-client socket.
func (a *DovecotAuth) AuthSocket() string { return filepath.Join(a.d.dir, "run", "auth-postroad") }

// PID is that of its master process.
func (a *DovecotAuth) PID() int { return a.d.cmd.Process.Pid }

// LosePasswords makes its password database unreadable. A missing file would only mean no users.
func (a *DovecotAuth) LosePasswords() {
	a.d.t.Helper()
	file := filepath.Join(a.d.dir, "passwd")
	if err := errors.Join(os.Chmod(file, 0), os.Truncate(file, 0)); err != nil { // the new size makes Dovecot open it again
		a.d.t.Fatal(err)
	}
}

// Stop ends it.
func (a *DovecotAuth) Stop() { a.d.Stop() }

// Start runs it again.
func (a *DovecotAuth) Start() { a.d.Start() }

func (d *Dovecot) file(name, text string) {
	d.t.Helper()
	writeFile(d.t, filepath.Join(d.dir, name), text, 0o644)
}

// Address is "127.0.0.1:port".
func (d *Dovecot) Address() string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(d.Port)) }

// Mailbox lists the messages of a user.
func (d *Dovecot) Mailbox(user string) []string {
	d.t.Helper()
	return Maildir(d.t, filepath.Join(d.dir, "mail", user))
}
