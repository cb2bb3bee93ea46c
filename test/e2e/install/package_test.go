//go:build integration

package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// A copy of this machine's root that ends with the shell: changes go to memory.
const copyOfRoot = `set -e
mount --make-rprivate /
mount -t tmpfs none "$1"
cd "$1"
mkdir upper work root
mount -t overlay overlay -o lowerdir=/,upperdir=upper,workdir=work root
mount -t proc proc root/proc
mount --rbind /dev root/dev
rm -f root/var/lib/man-db/auto-update # dpkg would index all manual pages after each step
mkdir -p root/packages
cp "$2"/* root/packages
exec chroot root /bin/sh -ec "$3"
`

// on runs a script in a copy of this machine's root with the packages in /packages.
func on(t *testing.T, packages, script string) harness.Result {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Fatal("packages are installed by root; run the tests as root")
	}
	cmd := exec.Command("/bin/sh", "-c", copyOfRoot, "copy", t.TempDir(), packages, script)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWNET | syscall.CLONE_NEWUTS}
	cmd.Env = append(os.Environ(), "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND=noninteractive", "LC_ALL=C")
	var out, errs strings.Builder
	cmd.Stdout = &out
	cmd.Stderr = &errs
	err := cmd.Run()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return harness.Result{Stdout: out.String(), Stderr: errs.String(), Code: cmd.ProcessState.ExitCode()}
}

// build gives a folder with the packages of these versions, in the format deb or rpm.
func build(t *testing.T, format string, versions ...string) string {
	t.Helper()
	packages := t.TempDir()
	for _, version := range versions {
		harness.Command(t, "", "env", "COMPRESSION=none", filepath.Join(harness.Root(t), "deploy", "package", "build.sh"), version, packages, format).OK(t)
	}
	return packages
}

// said reads the lines "KEY: VALUE" of a script.
func said(r harness.Result) map[string]string {
	got := map[string]string{}
	for line := range strings.Lines(r.Stdout) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		got[key] = strings.TrimSpace(value)
	}
	return got
}

// The package is installed, upgraded with the administrator's changes kept, and removed
// without the mail; its units are what systemd understands, and confined.
func TestPackage(t *testing.T) {
	t.Parallel()
	r := on(t, build(t, "deb", "v1.0.0", "1.0.1"), `
as_node() { setpriv --reuid=postroad --regid=postroad --clear-groups "$@"; }
say() { echo "$1: $2"; }
dpkg -P postroad >/dev/null 2>&1 # this machine may have it
rm -rf /etc/postroad /var/lib/postroad
dpkg --path-exclude='/usr/share/doc/*' -i /packages/postroad_1.0.0_*.deb >/dev/null # as small systems do
say licences "$(cd /usr/share/licenses/postroad && echo * $(grep -c '^Module: go.etcd.io/bbolt ' THIRD-PARTY-NOTICES))"
say user "$(id -un postroad) $(getent passwd postroad | cut -d: -f6,7)"
say folders "$(stat -c '%n %U:%G %a' /etc/postroad /etc/postroad/node.yaml /var/lib/postroad | tr '\n' ' ')"
say monitoring "$(cd /usr/share/postroad && echo */*)"
say services "$(systemd-analyze verify /usr/lib/systemd/system/postroad.service /usr/lib/systemd/system/postroad-etcd.service /usr/lib/systemd/system/postroad-local.service 2>&1)"
for unit in postroad postroad-etcd; do
	systemd-analyze security --offline=true --threshold=20 /usr/lib/systemd/system/$unit.service >/dev/null || say exposed $unit
done
set +e
said=$(as_node /usr/bin/postroad node --config /etc/postroad/node.yaml 2>&1)
say fresh "$? $(echo "$said" | head -n 1)"
set -e
echo '# mine' >>/etc/postroad/node.yaml
as_node touch /var/lib/postroad/mail
dpkg -i /packages/postroad_1.0.1_*.deb >/dev/null
say upgraded "$(dpkg-query -W -f '${Version}' postroad) $(tail -n 1 /etc/postroad/node.yaml)"
say sums "$(dpkg -V postroad)"
apt-get install -y -q /packages/postroad-mta_1.0.1_all.deb >/dev/null 2>&1 # in place of postfix
say mta "$(dpkg-query -W -f '${db:Status-Status}' postfix 2>/dev/null | grep -cx installed) $(readlink -f /usr/sbin/sendmail /usr/lib/sendmail | tr '\n' ' ')"
printf 'Subject: disk\n\nfull\n' | setpriv --reuid=nobody --regid=nogroup --clear-groups /usr/sbin/sendmail -i root 2>&1
say mailed "$? $(ls /var/lib/postroad/pickup | grep -vc '^bad$')"
dpkg -P --force-depends postroad-mta >/dev/null 2>&1 # mailx and others want an MTA
rm -rf /var/lib/postroad/pickup/*
rm /etc/postroad/node.yaml # an administrator may keep it elsewhere, and it stays so
dpkg -i /packages/postroad_1.0.1_*.deb >/dev/null
say deleted "$(dpkg-query -W -f '${Status}' postroad), $(stat -c '%U:%G %a' /etc/postroad) $(ls /etc/postroad)"
dpkg -P postroad >/dev/null
say purged "$(ls -d /usr/bin/postroad /etc/postroad /var/lib/postroad/mail 2>/dev/null)"
`).OK(t)
	got := said(r)
	for key, want := range map[string]string{
		"user":       "postroad /var/lib/postroad:/usr/sbin/nologin",
		"folders":    "/etc/postroad root:postroad 750 /etc/postroad/node.yaml root:postroad 640 /var/lib/postroad postroad:postroad 711",
		"monitoring": "api/openapi.yaml grafana/node.json grafana/outside.json grafana/overview.json prometheus/alerts.yml schema/node.json schema/objects.json",
		"licences":   "LICENSE THIRD-PARTY-NOTICES 1",
		"services":   "", // nothing to complain of
		"fresh":      "78 postroad: node configuration /etc/postroad/node.yaml: name: must be set (the name of this host's Server object)",
		"upgraded":   "1.0.1 # mine",
		"sums":       "??5?????? c /etc/postroad/node.yaml",
		"mta":        "0 /usr/bin/postroad /usr/bin/postroad",
		"mailed":     "0 1",
		"deleted":    "install ok installed, root:postroad 750",
		"purged":     "/var/lib/postroad/mail",
	} {
		if got[key] != want {
			t.Errorf("%s: %q, want %q", key, got[key], want)
		}
	}
	if unit, ok := got["exposed"]; ok {
		t.Errorf("%s.service is less confined than systemd can do", unit)
	}
	if t.Failed() {
		t.Logf("%s\n%s", r.Stdout, r.Stderr)
	}
}

// The RPM package is installed, upgraded with the administrator's changes kept, and removed without the mail.
func TestRPM(t *testing.T) {
	t.Parallel()
	r := on(t, build(t, "rpm", "v1.0.0", "1.0.1"), `
say() { echo "$1: $2"; }
rpm() { command rpm --dbpath /tmp/rpm "$@"; }
dpkg -P postroad >/dev/null 2>&1 # this machine may have it
rm -rf /etc/postroad /var/lib/postroad
rpm --force-debian --nodeps -i /packages/postroad-1.0.0-*.rpm
say licences "$(rpm -q --licensefiles postroad | xargs ls | xargs)"
say tag "$(rpm -q --qf '%{LICENSE}' postroad | grep -c '^Apache-2.0 AND .*MIT')"
say user "$(id -un postroad) $(getent passwd postroad | cut -d: -f6,7)"
say folders "$(stat -c '%n %U:%G %a' /etc/postroad /etc/postroad/node.yaml /var/lib/postroad /var/lib/postroad/pickup | tr '\n' ' ')"
say member "$(id -Gn postroad-etcd)"
say foreign "$(rpm -ql postroad | grep -v postroad)"
say runs "$(postroadctl explain server >/dev/null && ls /usr/lib/systemd/system/postroad.service /usr/share/doc/postroad/deploy.md | wc -l)"
echo '# mine' >>/etc/postroad/node.yaml
touch /var/lib/postroad/mail
rpm --force-debian --nodeps -U /packages/postroad-1.0.1-*.rpm
say upgraded "$(rpm -q --qf '%{VERSION}' postroad) $(tail -n 1 /etc/postroad/node.yaml)"
say sums "$(rpm -V --nodeps postroad)"
rpm --force-debian -e postroad
say removed "$(ls -d /usr/bin/postroad /usr/share/doc/postroad /usr/share/licenses/postroad /etc/postroad/* /var/lib/postroad/mail 2>/dev/null | tr '\n' ' ')"
`).OK(t)
	got := said(r)
	for key, want := range map[string]string{
		"user":     "postroad /var/lib/postroad:/usr/sbin/nologin",
		"folders":  "/etc/postroad root:postroad 750 /etc/postroad/node.yaml root:postroad 640 /var/lib/postroad postroad:postroad 711 /var/lib/postroad/pickup postroad:postroad 3733",
		"member":   "postroad-etcd",
		"foreign":  "", // it owns no folder of the system
		"licences": "/usr/share/licenses/postroad/LICENSE /usr/share/licenses/postroad/THIRD-PARTY-NOTICES",
		"tag":      "1",
		"runs":     "2",
		"upgraded": "1.0.1 # mine",
		"sums":     "S.5....T.  c /etc/postroad/node.yaml",
		"removed":  "/etc/postroad/node.yaml.rpmsave /var/lib/postroad/mail",
	} {
		if got[key] != want {
			t.Errorf("%s: %q, want %q\n%s", key, got[key], want, r.Stderr)
		}
	}
}
