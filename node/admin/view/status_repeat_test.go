package view

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

func TestStatusDoesNotRepeatTheDeferredCount(t *testing.T) {
	for count, also := range map[string]bool{"4": false, "14": true, "3": true} {
		f := &doctorv1.Finding{Code: doctor.ProviderHold, Result: doctor.Fail, Text: count + " messages are deferred, because of a quota."}
		o := Overview{Failures: 1, Findings: []*doctorv1.Finding{f}, Waiting: Waiting{Retrying: 4}}
		if head := o.statusHead(""); strings.Contains(head, "Also: 4 messages are deferred.") != also {
			t.Errorf("with %s in the finding:\n%s", count, head)
		}
	}
}
