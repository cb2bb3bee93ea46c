package acme

import (
	"context"
	"crypto"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/mholt/acmez/v3"
	protocol "github.com/mholt/acmez/v3/acme"

	"github.com/postroad/postroad/internal/envproxy"
	acmev1 "github.com/postroad/postroad/proto/postroad/acme/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/secretfile"
)

const (
	requestLimit = 30 * time.Second
	maxResponse  = 1 << 20
	// maxRetryAfter is the longest period of a rate limit of Let's Encrypt.
	maxRetryAfter = 7 * 24 * time.Hour
)

// authority is the client of an ACME server for one order or one question.
type authority struct {
	client    *protocol.Client
	transport *http.Transport
	email     string
	// retryAfter is the time before which the server does not want to be asked again.
	retryAfter time.Time
}

func newAuthority(s *directoryv1.ACME, version string) (*authority, error) {
	a := &authority{email: s.GetEmail(), transport: &http.Transport{Proxy: envproxy.For, DisableKeepAlives: true, MaxResponseHeaderBytes: maxResponse}}
	if path := s.GetCaFile(); path != "" {
		roots, err := secretfile.Pool(path)
		if err != nil {
			return nil, problemf(causeFile, "tls.acme.caFile: %v", err)
		}
		a.transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	}
	a.client = &protocol.Client{
		Directory: directory.ACMEURL(s), UserAgent: "Postroad/" + version, HTTPClient: &http.Client{Transport: a, Timeout: requestLimit},
	}
	return a, nil
}

// RoundTrip bounds each response and notes the Retry-After of a refusal, which the library drops.
func (a *authority) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := a.transport.RoundTrip(req)
	if errors.Is(err, envproxy.ErrInvalid) {
		return nil, fmt.Errorf("%w; %s", err, envproxy.Fix)
	}
	if err != nil {
		return nil, err
	}
	resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponse)
	if resp.StatusCode == http.StatusTooManyRequests || resp.StatusCode == http.StatusServiceUnavailable {
		var wait time.Duration
		if seconds, err := strconv.ParseInt(resp.Header.Get("Retry-After"), 10, 32); err == nil {
			wait = time.Duration(seconds) * time.Second
		} else if at, err := http.ParseTime(resp.Header.Get("Retry-After")); err == nil {
			wait = time.Until(at)
		}
		a.retryAfter = time.Now().Add(min(wait, maxRetryAfter))
	}
	return resp, nil
}

// accountKey is the node's key for all authorities. It never leaves the node, because an account
// can order again for every name that it has proved.
type accountKey struct {
	mu     sync.Mutex // keeps the orders of several names from making an account each
	folder string
}

// signIn returns the node's account, which the server makes if it does not know the key.
func (a *authority) signIn(ctx context.Context, k *accountKey) (protocol.Account, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	key, err := readOrMakeKey(filepath.Join(k.folder, "account.key"))
	if err != nil {
		return protocol.Account{}, problemf(causeStorage, "%v", err)
	}
	account := protocol.Account{PrivateKey: key, TermsOfServiceAgreed: true} // without agreeToTerms there is no name
	if a.email != "" {
		account.Contact = []string{"mailto:" + a.email}
	}
	return a.client.NewAccount(ctx, account)
}

// order gets a certificate for a name and a key. held is the certificate that it replaces, or nil.
func (a *authority) order(ctx context.Context, account protocol.Account, name string, key crypto.Signer,
	held *certificate, solvers map[string]acmez.Solver) (*acmev1.Certificate, error) {
	csr, err := acmez.NewCSR(key, []string{name})
	if err != nil {
		return nil, err
	}
	order, err := acmez.OrderParametersFromCSR(account, csr)
	if err != nil {
		return nil, err
	}
	d, err := a.client.GetDirectory(ctx)
	if err != nil {
		return nil, err
	}
	if held != nil && held.Account == account.Location && d.RenewalInfo != "" && time.Now().Before(held.pair.Leaf.NotAfter) {
		order.Replaces = held.pair.Leaf
	}
	chains, err := (&acmez.Client{Client: a.client, ChallengeSolvers: solvers}).ObtainCertificate(ctx, order)
	if err != nil {
		return nil, err
	}
	if len(chains) == 0 {
		return nil, problemf(causeOther, "the authority sent no certificate")
	}
	text, err := keyPEM(key)
	return &acmev1.Certificate{Pem: string(text) + string(chains[0].ChainPEM), Url: a.client.Directory, Account: account.Location}, err
}
