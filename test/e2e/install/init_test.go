//go:build integration

package install

import (
	"strings"
	"testing"
)

// The copy has no systemd. This systemctl starts a unit's own command as its user, once.
const systemctl = `#!/bin/sh
[ "$1" = enable ] || exit 0
for unit; do :; done
echo "$unit" >>/run/enabled
mkdir "/run/$unit.started" 2>/dev/null || exit 0
eval "$(sed -n 's/^POSTROAD_ETCD=\(.*\)/POSTROAD_ETCD="\1"/p' /etc/postroad/etcd.env)"
command=$(sed -n '/^ExecStart=/,/[^\\]$/{s/^ExecStart=//;p}' "/usr/lib/systemd/system/$unit.service")
USER=$(sed -n 's/^User=//p' "/usr/lib/systemd/system/$unit.service")
eval "$(sed -n 's/^ExecStartPre=-+//p' "/usr/lib/systemd/system/$unit.service")"
eval "exec setpriv --reuid=$USER --regid=$USER --groups=postroad --inh-caps +net_bind_service --ambient-caps +net_bind_service $command" >"/run/$unit.log" 2>&1 &
`

// On a host with the package, init enables both units and returns. A second run and an upgrade change nothing.
func TestInit(t *testing.T) {
	t.Parallel()
	r := on(t, build(t, "deb", "1.0.0"), `
say() { echo "$1: $2"; }
trap 'cat /run/postroad*.log >&2' EXIT
ip link set lo up
hostname mail
printf '127.0.0.1 localhost\n127.0.1.1 mail.example.test mail\n' >/etc/hosts
echo 'nameserver 127.0.0.1' >/etc/resolv.conf
dpkg -P --force-depends postroad-mta postroad >/dev/null 2>&1
rm -rf /etc/postroad /var/lib/postroad /var/lib/postroad-etcd
dpkg -i /packages/postroad_*.deb >/dev/null
mkdir -p /run/systemd/system /usr/local/bin
cat >/usr/local/bin/systemctl <<'END'
`+systemctl+`END
chmod 755 /usr/local/bin/systemctl
export PATH=/usr/local/bin:$PATH POSTROAD_CONFIG=/run/contexts.yaml
umask 077
postroad init --domain example.test --admin ada >&2
say enabled "$(tr '\n' ' ' </run/enabled)"
say listeners "$(postroadctl virtualserver list | grep -c ' running ')"
say member "$(stat -c '%U:%G %a' /etc/postroad/etcd.key /var/lib/postroad-etcd | tr '\n' ' ')"
before=$(cat /etc/postroad/*.*)
say again "$(postroad init | head -n 1)"
dpkg -i /packages/postroad_*.deb >/dev/null
[ "$before" = "$(cat /etc/postroad/*.*)" ] || say changed yes
`).OK(t)
	got := said(r)
	if want := "root:postroad-etcd 640 postroad-etcd:postroad-etcd 700"; got["member"] != want {
		t.Errorf("the member's key and data are %s, want %s", got["member"], want)
	}
	if got["enabled"] != "postroad-etcd postroad" || got["listeners"] != "2" || !strings.Contains(got["again"], "already set up") || got["changed"] != "" {
		t.Errorf("%s\n%s", r.Stdout, r.Stderr)
	}
}
