//go:build integration

package setup

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

const (
	paris1, paris2, lyon1 = "paris-1.example.test", "paris-2.example.test", "lyon-1.example.test"
	oauthSecret           = "/etc/postroad/microsoft365-submission-oauth.secret"
)

const lyonConnector = `
kind: SMTPConnector
name: lyon-internet
spec:
  routingGroup: lyon
  addressSpaces: ["*"]
  preset: microsoft365-submission
  credentials:
    user: ` + providerUser + `
    oauth: {tenant: ` + standin.Tenant + `, clientId: ` + standin.ClientID + `, secretFile: ` + oauthSecret + `}
  senderPolicy: {replaceWith: ` + providerUser + `}
`

// Ansible runs the inventory and the playbook of docs/install.md. The hosts have the package's files already,
// so its tasks are left out.
func TestPlaybookOfTheManual(t *testing.T) {
	t.Parallel()
	hosts := newHosts(t, "paris-1", "paris-2", "lyon-1", "outside")
	first, second, lyon := hosts["paris-1"], hosts["paris-2"], hosts["lyon-1"]
	microsoft := newMicrosoft(hosts["outside"], first, second, lyon)
	a := newAnsible(t, hosts["outside"], first, second, lyon)

	t.Log("both relays of the first site send by themselves, and the second site sends through them")
	a.setSecret(standin.Secret)
	a.play().OK(t)
	microsoft.relays(first, "through-the-first")
	microsoft.relays(second, "through-the-second")
	harness.Must(t, microsoft.send(lyon, "scan@mfp3.local", "pat@partner.test", "through-paris"))
	harness.Arrives(t, time.Minute, func() (all []string) {
		for _, m := range microsoft.provider.Accepted() {
			all = append(all, m.Content)
		}
		return all
	}, "by "+lyon1, "by paris-", "Subject: through-paris")
	if _, found := lyon.files()[oauthSecret]; found {
		t.Error("a host that needs no secret has got one")
	}

	t.Log("the site gets the secret when it has a connector of its own")
	first.Run(t, lyonConnector, "sudo postroadctl apply -f -").OK(t)
	harness.Shows(t, time.Minute, func() string { return lyon.run("sudo postroadctl route explain pat@partner.test").Stdout }, "lyon-internet")
	harness.Must(t, a.play("--limit", lyon1).Says(0, "changed=1 "))
	microsoft.relays(lyon, "through-lyon")

	t.Log("a further run changes nothing")
	if r := a.play().OK(t); strings.Count(r.Stdout, " changed=0 ") != 3 {
		t.Errorf("the run has changed a host:\n%s", r.Stdout)
	}

	t.Log("a wrong secret fails the play, and the relays keep the right one")
	a.setSecret(standin.ExpiredSecret)
	for name, h := range map[string]*host{paris1: first, paris2: second} {
		harness.Must(t, a.play("--limit", name).Says(2, "failed=1", "AADSTS7000222"))
		harness.Has(t, h.read(oauthSecret), standin.Secret)
	}

	t.Log("a host that names its own file does not get the common one")
	a.write("lyon.secret", standin.Secret+"\n", 0o600)
	a.write("inventory", strings.Replace(harness.ReadFile(t, filepath.Join(a.folder, "inventory")), "site=lyon", "site=lyon provider_secret=lyon.secret", 1), 0o600)
	a.play("--limit", lyon1).OK(t)
}

// newMicrosoft starts a provider that accepts mail only with an OAuth token, and its token service.
func newMicrosoft(outside *host, relays ...*host) *services {
	t := outside.t
	s := &services{host: outside, provider: standin.Microsoft365Submission(), authority: standin.NewAuthority(t)}
	s.provider.Tokens = new(standin.Tokens)
	web, err := outside.Listen(t.Context(), "tcp", ":443")
	harness.Must(t, err)
	s.provider.Tokens.Serve(t, web, s.authority)
	submission, err := outside.Listen(t.Context(), "tcp", ":587")
	harness.Must(t, err)
	s.provider.Serve(t, submission, s.authority)
	for _, h := range relays {
		h.write("/etc/ssl/certs/ca-certificates.crt", harness.ReadFile(t, s.authority.File))
		h.write("/etc/hosts", h.read("/etc/hosts")+fmt.Sprintln(outside.Addr, s.provider.Host, standin.MicrosoftLogin))
	}
	return s
}

// ansible is the folder of an administrator who follows the manual.
type ansible struct {
	t      *testing.T
	folder string
}

// enterScript stands for ssh and sudo. Its last two arguments are a host and a command.
const enterScript = `#!/bin/sh
shift $(($# - 2))
read -r pid root <"$(dirname "$0")/$1"
exec nsenter -t "$pid" -m -n -p chroot "$root" /bin/env -i PATH=/usr/bin:/bin HOME=/root SUDO_USER=ada SUDO_UID=1000 /bin/sh -c "$2"
`

const ansibleConfig = `[defaults]
remote_user = root
interpreter_python = /bin/python3
vault_password_file = vault-password
# By default, Ansible spends CPU time on polling its workers each millisecond.
internal_poll_interval = 0.05
[ssh_connection]
ssh_executable = ./enter
ssh_args =
transfer_method = piped
pipelining = true
`

func newAnsible(t *testing.T, clients *host, relays ...*host) *ansible {
	a := &ansible{t: t, folder: t.TempDir()}
	_, section, _ := strings.Cut(harness.ReadFile(t, filepath.Join(harness.Root(t), "docs/install.md")), "\n## Unattended installation with Ansible\n")
	section = strings.NewReplacer("example.com", "example.test", "10.2.0.0/16", clients.Addr.String()).Replace(section)
	for name, language := range map[string]string{"inventory": "ini", "relays.yml": "yaml"} {
		block := regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindStringSubmatch(section)
		if block == nil {
			t.Fatalf("the manual has no %s", name)
		}
		a.write(name, block[1], 0o600)
	}
	a.write("ansible.cfg", ansibleConfig, 0o600)
	a.write("vault-password", "correct-horse-battery\n", 0o600)
	a.write("enter", enterScript, 0o700)
	for _, h := range relays {
		a.write(h.Name+".example.test", fmt.Sprintln(h.boot(), h.root), 0o600)
	}
	return a
}

func (a *ansible) write(name, text string, mode os.FileMode) {
	harness.Must(a.t, os.WriteFile(filepath.Join(a.folder, name), []byte(text), mode))
}

func (a *ansible) setSecret(secret string) {
	a.write("provider.secret", secret+"\n", 0o600)
	a.run("ansible-vault", "encrypt", "provider.secret").OK(a.t)
}

// play runs the playbook with the flags that show most, and looks for secrets in its output.
func (a *ansible) play(flags ...string) harness.Result {
	a.t.Helper()
	r := a.run("ansible-playbook", append(flags, "-i", "inventory", "--skip-tags", "package", "--diff", "-v", "relays.yml")...)
	harness.Has(a.t, r.Stdout+r.Stderr, "!"+standin.Secret, "!"+standin.ExpiredSecret, "!AGE-SECRET-KEY", "!postroad1.")
	return r
}

// run has no limit of its own, because a play takes longer than [harness.Command] waits on a busy machine.
func (a *ansible) run(program string, args ...string) harness.Result {
	var out, errs strings.Builder
	cmd := exec.CommandContext(a.t.Context(), harness.Program(a.t, program), args...)
	cmd.Dir = a.folder
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin", "LC_ALL=C.UTF-8", "HOME=" + a.folder}
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); cmd.ProcessState == nil {
		a.t.Fatal(err)
	}
	return harness.Result{Stdout: out.String(), Stderr: errs.String(), Code: cmd.ProcessState.ExitCode()}
}

// systemctlScript starts a unit's own command as its user, once.
const systemctlScript = `#!/bin/sh
[ "$1" = enable ] || exit 0
for unit; do :; done
mkdir "/run/$unit.started" 2>/dev/null || exit 0
install -d -o postroad -g postroad -m 750 /run/postroad
[ ! -e /etc/postroad/etcd.env ] || POSTROAD_ETCD=$(sed -n 's/^POSTROAD_ETCD=//p' /etc/postroad/etcd.env)
command=$(sed -n '/^ExecStart=/,/[^\\]$/{s/^ExecStart=//;p}' "/etc/systemd/system/$unit.service")
USER=$(sed -n 's/^User=//p' "/etc/systemd/system/$unit.service")
eval "$(sed -n 's/^ExecStartPre=-+//p' "/etc/systemd/system/$unit.service")"
eval "exec setpriv --reuid=$USER --regid=$USER --groups=postroad --inh-caps +net_bind_service --ambient-caps +net_bind_service $command" \
	</dev/null >"/run/$unit.log" 2>&1 &
`

// boot gives a host what Ansible and the units need: this machine's programs to read, and a systemctl.
// It returns the PID of the host's first process, with which all others end.
func (h *host) boot() int {
	t := h.t
	h.write("/etc/group", fmt.Sprintf("root:x:0:\npostroad:x:%d:\npostroad-etcd:x:%d:\nada:x:%d:\n", postroad, etcdUser, ada))
	for _, unit := range []string{"postroad.service", "postroad-etcd.service"} {
		h.write("/etc/systemd/system/"+unit, harness.ReadFile(t, filepath.Join(harness.Root(t), "deploy/systemd", unit)))
	}
	h.write("/usr/bin/systemctl", systemctlScript)
	harness.Must(t, errors.Join(os.Chmod(h.path("/usr/bin/systemctl"), 0o755), os.MkdirAll(h.path("/run/systemd/system"), 0o755)))
	const script = `cd "$1"
mkdir -p bin lib lib64 root tmp
mount --bind -o ro /usr/bin bin
mount --bind -o ro /usr/lib lib
[ ! -d /usr/lib64 ] || mount --bind -o ro /usr/lib64 lib64
ln -s ../lib usr/lib
touch run/booted
exec sleep infinity`
	cmd := exec.Command("sh", "-ec", script, "boot", h.root)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNS}
	p := harness.StartOn(t, h.Host, h.path("/run/boot.log"), cmd)
	t.Cleanup(func() {
		if log := harness.File(h.path("/run/postroad.log"))(); t.Failed() {
			t.Logf("%s:\n%s", h.Name, log[max(0, len(log)-3000):])
		}
	})
	p.Await(time.Minute, func() error {
		_, err := os.Stat(h.path("/run/booted"))
		return err
	})
	return p.PID
}
