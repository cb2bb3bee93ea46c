package postfix

import (
	"strings"
	"testing"
)

func TestSpawnedServiceBecomesUnits(t *testing.T) {
	r := converted(t, folderOf(t, usual+"smtpd_recipient_restrictions = check_policy_service inet:localhost:9998\nlocalhost:9998_time_limit = 3600\n"+
		"-- master.cf --\nsmtp inet n - n - - smtpd\nsmtp unix - - n - - smtp\n"+
		"localhost:9998 inet n n n - 0 spawn user=spf:mail argv=/usr/bin/spf -v { 50% of $HOME }\n"))
	if missing(r) != nil {
		t.Errorf("%q is missing", missing(r))
	}
	for name, want := range map[string]string{
		"policy-localhost-9998.socket":   "\nListenStream=127.0.0.1:9998\n",
		"policy-localhost-9998@.service": "\nUser=spf\nGroup=mail\nExecStart=/usr/bin/spf -v \"50%% of $$HOME\"\n",
	} {
		if !strings.Contains(r.Files[name], want) {
			t.Errorf("%s lacks %q:\n%s", name, want, r.Files[name])
		}
	}
}
