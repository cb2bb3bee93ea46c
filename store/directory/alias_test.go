package directory

import (
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func TestAnAliasThatGetsNoMailIsWarnedOf(t *testing.T) {
	for _, tc := range []struct{ alias, address, template, source, want string }{
		{alias: "info", want: "mail for info@example.test does not reach"},
		{alias: "info@example.org", want: "mail for info@example.org does not reach"},
		{alias: "info", template: "%d@example.test", want: "mail for info@example.test"},
		{alias: "Info", address: "info@example.test"},
		{alias: "info", template: "%2m@example.test"},
		{alias: "info", source: "corp"},
		{alias: "ann"},
	} {
		r := &directoryv1.Recipient{Alias: tc.alias, DisplayName: "Berg", Addresses: strings.Fields("a.berg@example.test " + tc.address)}
		o := &Object{Metadata: &directoryv1.Metadata{Name: "ann"}, Spec: &directoryv1.Object_Recipient{Recipient: r}}
		r.Type = &directoryv1.Recipient_Mailbox{Mailbox: &directoryv1.Mailbox{}}
		if tc.source != "" {
			o.Metadata.Source = &directoryv1.Provenance{Name: tc.source}
		}
		policy := &Object{Metadata: &directoryv1.Metadata{Name: "default"}, Spec: &directoryv1.Object_RecipientPolicy{
			RecipientPolicy: &directoryv1.RecipientPolicy{SecondaryAddresses: strings.Fields(tc.template)}}}
		var got string
		for _, w := range Warnings(Addressed([]*Object{policy, o})) {
			if w.Field == "alias" {
				got = w.Rule
			}
		}
		if (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) {
			t.Errorf("%+v: the warning is %q", tc, got)
		}
	}
}
