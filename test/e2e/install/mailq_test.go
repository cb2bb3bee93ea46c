//go:build integration

package install

import (
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// Nagios's check_mailq gets the right number from our mailq, or else raises an alert.
func TestCheckMailq(t *testing.T) {
	t.Parallel()
	harness.Program(t, "/usr/lib/nagios/plugins/check_mailq")
	got := said(on(t, build(t, "deb", "1.0.0"), mailHost+`
plugin='/usr/lib/nagios/plugins/check_mailq -w 3 -c 200 -t 120'
check() { # NAME COMMAND...
	name=$1; shift
	say "$name, sendmail" "$(echo $("$@" -M sendmail 2>&1))"
	say "$name, postfix" "$(echo $("$@" -M postfix 2>&1))"
	rm -rf /var/lib/postfix /usr/lib/exim4
	say "$name, detected sendmail" "$(echo $("$@" 2>&1))"
	mkdir /var/lib/postfix # it stays when Postfix is removed but not purged
	say "$name, detected postfix" "$(echo $("$@" 2>&1))"
}
queue() { # Each message stands in two queues.
	python3 -c '
import smtplib, sys
with smtplib.SMTP("127.0.0.1") as s:
    for _ in range(int(sys.argv[1])):
        s.sendmail("pat@partner.example", ["one@example.test", "two@example.test"], "Subject: x\n\nx\n")' "$1"
}
(cd "$OLDPWD" && cat >>org.yaml && postroad import --file org.yaml --organization example --etcd https://127.0.0.1:2379 \
	--ca ca/ca.crt --cert ca/bob.crt --key ca/bob.key) <<END
- {kind: Recipient, name: one, spec: {addresses: [one@example.test], contact: {targetAddress: pat@one.example}}}
- {kind: Recipient, name: two, spec: {addresses: [two@example.test], contact: {targetAddress: pat@two.example}}}
END
start_node
await postroad health --ready
check none $plugin
queue 1
check one $plugin
queue 4
check five $plugin
check unprivileged as ada $plugin
echo 'ada ALL=(root) NOPASSWD: /usr/bin/mailq ""' >/etc/sudoers.d/mailq
check sudo as ada $plugin --sudo
queue 245
check many $plugin
say table "$(echo $(mailq))"

mkdir data
echo '["of another program"]' >data/endpoints.json
say "foreign file" "$(postroadctl node list -o name 2>&1)"
rm -r data

kill -9 "$(postroadctl node list -o json | jq '.nodes[0].pid')"
wait $! || true
check stopped $plugin
start_node
for _ in $(seq 5000); do
	if mailq >first 2>/dev/null; then break; fi
done
say restarted "$(tail -n 1 first)"
`).OK(t))

	for _, how := range []string{"", "detected "} {
		for _, mode := range []string{"sendmail", "postfix"} {
			for name, want := range map[string]string{
				"none":         `^OK: ` + mode + ` .*empty\|unsent=0;`,
				"one":          `^OK: ` + mode + ` .*unsent=1;`,
				"five":         `^WARNING: ` + mode + ` .*unsent=5;`,
				"sudo":         `WARNING: ` + mode + ` .*unsent=5;`,
				"many":         `^CRITICAL: ` + mode + ` .*unsent=250;`,
				"unprivileged": `permission denied.*sudo.*CRITICAL: Error code 69`,
				"stopped":      `not running.*CRITICAL: Error code 69`,
			} {
				if err := harness.Matches(got[name+", "+how+mode], want); err != nil {
					t.Errorf("%s, %s%s: %v", name, how, mode, err)
				}
			}
		}
	}
	for key, want := range map[string]string{
		"table":        `^ID NODE QUEUE .* QUEUE ID NODE SENDER .*pat@partner.example.* ends after 100 rows`,
		"foreign file": `^mail$`,
		"restarted":    `Kbytes in [1-9]`,
	} {
		if err := harness.Matches(got[key], want); err != nil {
			t.Errorf("%s: %v", key, err)
		}
	}
}
