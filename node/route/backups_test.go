package route

import (
	"slices"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
)

func TestTheBackupsOfAnExit(t *testing.T) {
	for name, c := range map[string]struct {
		change func(own, backup *routing.Connector)
		want   bool
	}{
		"the same address space":    {func(_, _ *routing.Connector) {}, true},
		"even while it is down":     {func(_, b *routing.Connector) { b.Bridgeheads[0].Up = false }, true},
		"not with a hold":           {func(o, _ *routing.Connector) { o.OnLinkDown = routing.Hold }, false},
		"not a less specific one":   {func(_, b *routing.Connector) { b.AddressSpaces[0].Pattern = "*" }, false},
		"not a drained one":         {func(_, b *routing.Connector) { b.Drain = routing.DrainHard }, false},
		"not beyond its size limit": {func(_, b *routing.Connector) { b.MaxSize = 10 }, false},
	} {
		for _, self := range []string{"paris-1", "paris-2"} {
			top := topology(self)
			connector := func(name string) *routing.Connector {
				return &top.Connectors[slices.IndexFunc(top.Connectors, func(c routing.Connector) bool { return c.Name == name })]
			}
			connector("dns").AddressSpaces = []routing.AddressSpace{{Type: "SMTP", Pattern: "*.net", Cost: 50}}
			connector("dns").Targets = nil
			c.change(connector("internet"), connector("dns"))
			r := New()
			r.Update(top, configuration(t))
			got := r.Backups(mail.GUID(guid("internet")), foreign("SMTP", "x.net"), mail.Class{Size: 1000})
			if slices.Contains(got, mail.GUID(guid("dns"))) != c.want {
				t.Errorf("%s, at %s: the backups are %v", name, self, got)
			}
		}
	}
}
