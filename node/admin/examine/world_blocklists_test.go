package examine

import (
	"testing"

	"github.com/postroad/postroad/node/admin/doctor"
)

func TestBlockListTestPoints(t *testing.T) {
	const listed, loopback = "2.0.0.127.bl.test. A 127.0.0.2\n", "1.0.0.127.bl.test. A 127.0.0.2\n"
	everybody := func(answer string) (zone string) {
		for _, name := range []string{"1.0.0.127", "2.0.0.127", "4.0.41.198"} {
			zone += name + ".bl.test. A " + answer + "\n"
		}
		return zone
	}
	for _, c := range []struct{ name, codes, zone, want string }{
		{"healthy", "", listed, ""},
		{"healthy, with other codes", "127.0.0.4", listed, ""},
		{"list of unroutable networks", "", listed + loopback, ""},
		{"closed down", "", everybody("127.0.0.2"), "FAIL block-list"},
		{"refusal taken for a listing", "127.0.0.0/8", everybody("127.255.255.254"), "FAIL block-list"},
		{"refuses the resolver", "", everybody("127.255.255.254"), "WARN block-list"},
		{"parked domain", "", everybody("198.51.100.80"), "WARN block-list"},
		{"misspelt", "", "", "WARN block-list"},
	} {
		t.Run(c.name, func(t *testing.T) {
			newWorldRig(t, withSettings("blockLists: {lists: [{zone: bl.test, codes: ["+c.codes+"]}]}"), internetZone+c.zone, "192.0.2.1").expect(c.want, doctor.BlockList)
		})
	}
}

func TestListsOfChecksAreTested(t *testing.T) {
	for check, want := range map[string]string{
		"{refuse: [listed-client], zones: [{zone: bl.test, answers: ['127.0.[1..9].2']}]}": "",
		"{refuse: [listed-client], zones: [{zone: bl.test}, {zone: typo.test}]}":           "WARN block-list",
		"{zone: typo.test, action: OK}":                                                    "WARN block-list",
	} {
		t.Run(check, func(t *testing.T) {
			newWorldRig(t, withSettings("checks: ["+check+"]"), internetZone+"2.0.0.127.bl.test. A 127.0.0.2\n", "192.0.2.1").expect(want, doctor.BlockList)
		})
	}
}
