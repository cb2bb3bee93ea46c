package signin

import (
	"net/http"
	"testing"

	"github.com/postroad/postroad/test/standin"
)

// Bound on the answers of a token service: 1 MiB each for header and body. Beyond the bound, the mail waits.
func TestAnswersAreBounded(t *testing.T) {
	standin.RefusesHugeAnswers(t, &http.Client{Transport: boundTransport{t.Context(), NewTokens(nil, nil).transport}})
}
