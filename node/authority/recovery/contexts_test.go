package recovery

import (
	"slices"
	"testing"
	"time"

	"github.com/postroad/postroad/node/authority/trust"
)

func TestHostContexts(t *testing.T) {
	founded := time.Now().Truncate(time.Second)
	recovered := HostContext{Server: "berlin", Admin: "ada", Issued: founded.Add(48 * time.Hour)}
	for name, c := range map[string]struct {
		adaAfter  time.Duration // the host authority
		noted     []HostContext
		withdrawn time.Time
		want      []string
	}{
		"an earlier version's init":      {adaAfter: time.Second, want: []string{"ada on paris"}},
		"set up by hand":                 {adaAfter: -time.Hour},
		"the first certificate is gone":  {adaAfter: 2 * time.Hour},
		"noted by init":                  {adaAfter: 2 * time.Hour, noted: []HostContext{{"paris", "ada", founded}}, want: []string{"ada on paris"}},
		"withdrawn, and saved elsewhere": {noted: []HostContext{recovered}, withdrawn: founded.Add(24 * time.Hour), want: []string{"ada on berlin"}},
	} {
		ca := newAuthority(t)
		key := must(trust.NewKey())(t).Public()
		issuer := must(ca.SignHostAuthority("paris", key, founded))(t)
		for admin, after := range map[string]time.Duration{"ada": c.adaAfter, "kim": c.adaAfter + time.Second} {
			must(ca.Sign(trust.Name{Organization: "example", Role: trust.RoleAdmin, Name: admin}, key, nil, founded.Add(after), trust.HolderLife))(t)
		}
		e := ca.escrow(t, must(NewKey())(t))
		for _, noted := range c.noted {
			e = must(e.WithContext(ca.Authority, noted))(t)
		}
		ca.holder(t, trust.RoleViewer, "lee") // an update must keep the contexts
		e = must(e.Update(ca.Authority, ca.dir, founded))(t)
		b := Backup{Record: trust.Record{Authorities: [][]byte{issuer.Raw}}}
		b.Escrow = must(decodeEscrow(e.Encode()))(t)

		var got []string
		for _, found := range b.HostContexts(trust.Record{Withdrawn: []trust.Withdrawal{{Role: trust.RoleAdmin, Name: "ada", At: c.withdrawn}}}) {
			got = append(got, found.Admin+" on "+found.Server)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
