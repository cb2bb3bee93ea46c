package exchange_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/postroad/postroad/migration/convert"
)

func TestIntegratedAuthentication(t *testing.T) {
	for _, c := range []struct {
		settings         string
		offered, inClear bool
		missing          string
	}{
		{"AuthMechanism=Integrated PermissionGroups=ExchangeUsers", true, true, "needs a keytab"},
		{"AuthMechanism=Integrated PermissionGroups=ExchangeUsers RequireTLS=true ExtendedProtectionPolicy=Require", true, false, "ExtendedProtectionPolicy"},
		{"AuthMechanism=Integrated, BasicAuth, BasicAuthRequireTLS PermissionGroups=AnonymousUsers, ExchangeUsers", true, true, "needs a keytab"},
		{"AuthMechanism=Integrated PermissionGroups=AnonymousUsers", false, false, ""},
		{"AuthMechanism=BasicAuth PermissionGroups=ExchangeUsers", false, false, "cannot sign in yet"},
	} {
		r, conf := applied(t, receive("Apps", regexp.MustCompile(`\w+=\w+(, \w+)*`).FindAllString(c.settings, -1)...), send("out"), accepted("corp.example", "InternalRelay"))
		w := conf.VirtualServersOf("ex1")[0].Spec.GetAuthentication().GetWindows()
		missing := findings(r, convert.NotPossible)
		if (w.GetKeytabFile() != "") != c.offered || w.GetInClear() != c.inClear || w.GetNtlm() || !strings.Contains(missing, c.missing) {
			t.Errorf("%s: got {%v}, and missing:\n%s", c.settings, w, missing)
		}
	}
}
