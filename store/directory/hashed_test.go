package directory_test

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// Catalogs on disk and their continuity marks depend on exactly this form.
func TestHashedFormStays(t *testing.T) {
	objs, err := document.DecodeYAML(strings.NewReader(`
{kind: Recipient, name: ann, spec: {addresses: ["SMTP:Ann@Example.test"], displayName: Ann, alias: a, person: {surname: A},
  mailbox: {homeServer: paris-1, forwardTo: a@example.net}, restrictions: {authenticatedSendersOnly: true, maxReceiveSize: 1KiB, acceptFrom: [bob]}}}
---
{kind: Recipient, name: guid, spec: {addresses: ["hashed:a575892d8009212e7eb5319fdd017f22"],
  mailbox: {homeServer: paris-1}, restrictions: {authenticatedSendersOnly: true, maxReceiveSize: 1KiB}}}
`), "test")
	if err != nil {
		t.Fatal(err)
	}
	ann, want := objs[0], objs[1]
	ann.Metadata.Guid = "guid"
	want.Metadata.Guid = "guid"
	ann.Metadata.Generated = []string{"ann@example.test"}
	if got := directory.Hashed("salt", ann); !proto.Equal(got, want) || !directory.IsHashed(got) || directory.IsHashed(ann) {
		t.Errorf("got %v, want %v", got, want)
	}
}
