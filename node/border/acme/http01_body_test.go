package acme

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/postroad/postroad/internal/requestlimit/limittest"
)

// Bound on ACME challenges: 128 connections of five seconds, a header of 8 KiB, and no body. Beyond the bound, further
// clients wait.
func TestTheChallengePortReadsNoBody(t *testing.T) {
	for _, path := range []string{"/", challengePath + "x"} {
		for _, body := range limittest.Bodies(40 << 20) {
			req := httptest.NewRequest(http.MethodPost, path, body)
			req.Header.Set("Content-Type", body.Type)
			new(answers).ServeHTTP(httptest.NewRecorder(), req)
			if body.Taken > 0 {
				t.Errorf("%s has read %d octets of %s", path, body.Taken, body.Type)
			}
		}
	}
}
