package filter

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
)

func TestNamesOfClients(t *testing.T) {
	names := func(name string) ([]netip.Prefix, error) {
		switch name {
		case "one":
			return []netip.Prefix{netip.MustParsePrefix("10.0.0.1/32")}, nil
		case "two":
			return []netip.Prefix{netip.MustParsePrefix("10.0.1.0/24"), netip.MustParsePrefix("2001:db8::1/128")}, nil
		case "empty":
			return nil, nil
		}
		return nil, errors.New("no such name")
	}
	for text, want := range map[string]string{
		`client = one`:                     `client = 10.0.0.1`,
		`client = two and size > 1K`:       `(client = 10.0.1.0/24 or client = 2001:db8::1) and size > 1KiB`,
		`client != two or size > 1K`:       `client != 10.0.1.0/24 and client != 2001:db8::1 or size > 1KiB`,
		`not client = two`:                 `not (client = 10.0.1.0/24 or client = 2001:db8::1)`,
		`not client != "two"`:              `not (client != 10.0.1.0/24 and client != 2001:db8::1)`,
		`client = one or client = two`:     `client = 10.0.0.1 or client = 10.0.1.0/24 or client = 2001:db8::1`,
		`client = "" or client ~ 10.*`:     `client = "" or client ~ 10.*`,
		`account = one or client = ::1`:    `account = one or client = ::1`,
		`size > 1 and not client = nobody`: `error: column 27: no such name`,
		`client != empty`:                  `error: has no addresses`,
	} {
		f, err := ParseWithNames(Messages, text, names)
		if problem, fails := strings.CutPrefix(want, "error: "); fails {
			if err == nil || !strings.Contains(err.Error(), problem) {
				t.Errorf("%s: %q, %v; want %s", text, f, err, want)
			}
		} else if plain, _ := Parse(Messages, want); err != nil || f.String() != plain.String() {
			t.Errorf("%s: %q, %v; want %s", text, f, err, want)
		}
	}
}
