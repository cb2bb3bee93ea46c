//go:build integration

package install

import (
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// This host looks as if it had been set up. Its systemctl keeps the states of the units as files.
const hostWithStates = `
say() { echo "$1: $(echo $2)"; }
states() { ls /run/units; }
dpkg -P --force-depends postroad-mta postroad >/dev/null 2>&1
rm -rf /etc/postroad /var/lib/postroad /var/lib/postroad-etcd
mkdir -p /run/systemd/system /run/units
cat >/usr/bin/systemctl <<'END'
#!/bin/sh
cd /run/units
for unit; do
	case $1:$unit in
	enable:*.service) touch $unit.enabled ;;
	start:*.service) touch $unit.active ;;
	disable:*.service) rm -f $unit.* ;;
	is-*:*.service) [ -e $unit.${1#is-} ] && echo ${1#is-} || exit 1 ;;
	esac
done
END
add >/dev/null
sed -i 's/^name: ""/name: mail/' /etc/postroad/node.yaml
touch /etc/postroad/node.key /etc/postroad/etcd.env /var/lib/postroad/mail
touch /run/units/postroad.service.enabled /run/units/postroad-etcd.service.enabled /run/units/postroad-etcd.service.active
remove >/dev/null
say removed "$(states)"
add >/dev/null
say again "$(states)"
say files "$(ls /etc/postroad) $(grep -c '^name: mail' /etc/postroad/node.yaml) $(stat -c '%U:%G %a' /etc/postroad/node.yaml)"
`

// After a removal and a new installation, the host is as it was. After a purge, only its services are off.
func TestRemoveAndInstallAgain(t *testing.T) {
	t.Parallel()
	for format, script := range map[string]string{
		"deb": `add() { dpkg -i /packages/postroad_*.deb; }; remove() { dpkg -r postroad; }` + hostWithStates + `
say purge "$(dpkg -P postroad 2>&1)"
say hint "$(add)"
say purged "$(states) $(ls /etc/postroad /var/lib/postroad/mail) $(grep -c '^name: mail' /etc/postroad/node.yaml)"`,
		"rpm": `rpm() { command rpm --dbpath /tmp/rpm --force-debian --nodeps "$@"; }; add() { rpm -i /packages/*.rpm; }; remove() { rpm -e postroad; }` +
			hostWithStates,
	} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			r := on(t, build(t, format, "v1.0.0-rc1"), script).OK(t)
			got := said(r)
			want := map[string]string{
				"removed": "",
				"again":   "postroad-etcd.service.active postroad-etcd.service.enabled postroad.service.enabled",
				"files":   "etcd.env node.key node.yaml 1 root:postroad 640",
			}
			if format == "deb" {
				want["purged"] = "/var/lib/postroad/mail /etc/postroad: etcd.env node.key node.yaml 1"
				harness.Has(t, got["purge"], "/etc/postroad is kept", "node.yaml.saved", "/var/lib/postroad is kept")
				harness.Has(t, got["hint"], "systemctl enable --now postroad-etcd.service postroad.service")
			}
			for key, value := range want {
				if got[key] != value {
					t.Errorf("%s: %q, want %q\n%s", key, got[key], value, r.Stderr)
				}
			}
		})
	}
}
