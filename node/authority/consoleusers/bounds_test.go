package consoleusers

import (
	"testing"

	"github.com/postroad/postroad/test/standin"
)

// Bound on the answers of an OpenID provider: 1 MiB each for header and body. Beyond the bound, the sign-in fails.
func TestAnswersAreBounded(t *testing.T) {
	client, err := newHTTPClient("")
	if err != nil {
		t.Fatal(err)
	}
	standin.RefusesHugeAnswers(t, client)
}
