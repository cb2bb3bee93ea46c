// Package clientauth finds out where a token service of OAuth 2.0 wants the client's secret: in the field
// Authorization or in the body (RFC 6749 section 2.3.1).
//
// The library x/oauth2 can guess too, but it repeats a request after every failure and returns only the second
// error. A service that takes only one way then seems to refuse the client, whatever its real answer was.
package clientauth

import (
	"errors"
	"net/http"
	"slices"

	"golang.org/x/oauth2"
)

// Request gets a token with ask. offered is the service's token_endpoint_auth_methods_supported, and may be empty.
// It only decides the order, because many services list both ways and register each client for one of them.
// The second way is tried only if the service has not accepted the client in the first.
func Request(offered []string, ask func(oauth2.AuthStyle) (*oauth2.Token, error)) (*oauth2.Token, error) {
	usual, other := oauth2.AuthStyleInHeader, oauth2.AuthStyleInParams
	if slices.Contains(offered, "client_secret_post") && !slices.Contains(offered, "client_secret_basic") {
		usual, other = other, usual
	}
	token, first := ask(usual)
	if first == nil || verdictOf(first) == aboutOtherThings {
		return token, first
	}
	token, second := ask(other)
	if second != nil && verdictOf(second) != aboutOtherThings && verdictOf(first) == refusesClient {
		return nil, first
	}
	return token, second
}

// verdict is what a failed request says about the client's authentication.
type verdict int

const (
	// aboutOtherThings is a refused grant or scope, or an outage.
	aboutOtherThings verdict = iota
	refusesClient
	// notUnderstood is how a service answers that looks for the client in the other place.
	notUnderstood
)

func verdictOf(err error) verdict {
	answer, ok := errors.AsType[*oauth2.RetrieveError](err)
	if !ok {
		return aboutOtherThings
	}
	status := answer.Response.StatusCode
	if status >= http.StatusInternalServerError || status == http.StatusTooManyRequests {
		return aboutOtherThings
	}
	switch answer.ErrorCode {
	case "invalid_grant", "interaction_required", "invalid_scope":
		return aboutOtherThings
	case "invalid_client", "unauthorized_client":
		return refusesClient
	case "access_denied": // with 401, some services say this of the client
		if status == http.StatusUnauthorized {
			return refusesClient
		}
		return aboutOtherThings
	}
	return notUnderstood
}
