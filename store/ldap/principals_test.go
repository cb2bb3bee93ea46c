package ldap

import (
	"testing"

	"github.com/postroad/postroad/store/people"
)

func TestNamesakesInOtherDomainsAreNotTheUser(t *testing.T) {
	for told, cases := range map[string]map[string]bool{
		"":        {"Kim@CORP.TEST": true, `corp\kim`: true, "kim@PARTNER.TEST": false, `RELAY\kim`: false, "kim/admin@CORP.TEST": false},
		`OLD\kim`: {"kim@CORP.TEST": true, `old\kim`: true, `CORP\kim`: false},
	} {
		u := User{entry: people.Record{DN: "CN=Kim,DC=corp,DC=test", Values: map[string][]string{"samaccountname": {"kim"}, "msds-principalname": {told}}}}
		for principal, want := range cases {
			if u.isPrincipal(principal) != want {
				t.Errorf("%s among %q: want %v", principal, u.Principals(), want)
			}
		}
	}
}
