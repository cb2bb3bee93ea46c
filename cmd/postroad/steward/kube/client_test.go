package kube

import (
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyTheAPIServerSaysThatAClaimIsGone(t *testing.T) {
	answers := map[string]string{
		"gone":  `{"kind":"Status","status":"Failure","message":"persistentvolumeclaims \"gone\" not found","reason":"NotFound","code":404}`,
		"proxy": "404 page not found",
	}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusNotFound)
		_, _ = io.WriteString(w, answers[strings.TrimPrefix(r.URL.Path, "/api/v1/namespaces/mail/persistentvolumeclaims/")])
	}))
	defer server.Close()
	account := t.TempDir()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, content := range map[string][]byte{"namespace": []byte("mail"), "token": []byte("secret"), "ca.crt": ca} {
		if err := os.WriteFile(filepath.Join(account, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c, err := New(server.URL, account)
	if err != nil {
		t.Fatal(err)
	}
	if claim, err := c.Claim(t.Context(), "gone"); claim != nil || err != nil {
		t.Errorf("a deleted claim: got %v, %v", claim, err)
	}
	if _, err := c.Claim(t.Context(), "proxy"); err == nil {
		t.Error("the 404 of a proxy passes for a deleted claim")
	}
}
