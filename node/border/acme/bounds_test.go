package acme

import (
	"testing"

	"github.com/postroad/postroad/test/standin"
)

// Bound on the answers of an ACME server: 1 MiB each for header and body. Beyond the bound, the order has failed.
func TestAnswersAreBounded(t *testing.T) {
	a, err := newAuthority(nil, "")
	if err != nil {
		t.Fatal(err)
	}
	standin.RefusesHugeAnswers(t, a.client.HTTPClient)
}
