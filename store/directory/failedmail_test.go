package directory_test

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func TestFailedMailIsKeptUnlessDeclined(t *testing.T) {
	for spec, want := range map[string]bool{"": true, "failedMail: {maxAge: 1d}": true, "failedMail: {keep: false}": false} {
		objs, err := document.DecodeYAML(strings.NewReader("{kind: Organization, name: o, spec: {"+spec+"}}"), "test")
		if err != nil {
			t.Fatal(err)
		}
		created, err := directory.Merge(objs[0], nil)
		if err != nil {
			t.Fatal(err)
		}
		c, err := directory.NewConfiguration(1, []*directory.Object{created.After})
		if err != nil {
			t.Fatal(err)
		}
		if got := c.FailedMail().Keep; got != want {
			t.Errorf("%q: keeps failed mail: %v", spec, got)
		}
	}
}
