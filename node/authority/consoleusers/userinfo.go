package consoleusers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

const errOtherAccessToken Refusal = "the access token does not belong to the ID token"

// AskUserInfo returns a person by the claims of the provider's UserInfo endpoint, where some providers keep groups and
// addresses. It is for an ID token that [Client.VerifyToken] or [Client.VerifyRenewedToken] has refused with [ErrNoRole],
// and does not repeat their tests of the nonce and the subject.
func (c *Client) AskUserInfo(ctx context.Context, s *directoryv1.SignIn, idToken, accessToken string) (Person, error) {
	token, err := c.verify(ctx, s.GetOidc(), idToken)
	if err != nil {
		return Person{}, err
	}
	// The token of another application could bring the roles that the person has there.
	if token.AccessTokenHash != "" && token.VerifyAccessToken(accessToken) != nil {
		return Person{}, errOtherAccessToken
	}
	p, err := c.provider(ctx, s.GetOidc())
	if err != nil {
		return Person{}, err
	}
	info, err := p.userInfo(ctx, accessToken)
	if err != nil {
		return Person{}, err
	}
	if info.Subject != token.Subject { // OpenID Connect Core 1.0 section 5.3.2
		return Person{}, errOtherAccessToken
	}
	person, err := info.person(s, token, "UserInfo")
	person.ByUserInfo = err == nil
	return person, err
}

// userInfo is the answer of the UserInfo endpoint.
type userInfo struct {
	claims
	Subject string `json:"sub"`
}

func (p *provider) userInfo(ctx context.Context, accessToken string) (info userInfo, err error) {
	if u, err := url.Parse(p.UserInfoURL); err != nil || !directory.IsProtectedURL(u) {
		return info, Refusal("the provider has no UserInfo endpoint with https")
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.UserInfoURL, nil)
	if err != nil {
		return info, err
	}
	req.Header.Set("Authorization", "Bearer "+accessToken)
	res, err := p.http.Do(req)
	if err != nil {
		return info, unreachable(p.UserInfoURL, err)
	}
	defer res.Body.Close()
	switch {
	case res.StatusCode == http.StatusUnauthorized, res.StatusCode == http.StatusForbidden:
		return info, Refusal("UserInfo refuses the access token")
	case res.StatusCode != http.StatusOK:
		return info, fmt.Errorf("UserInfo answers with the status %d; look at the provider's log", res.StatusCode)
	case json.NewDecoder(res.Body).Decode(&info) != nil:
		return info, errors.New("the answer of UserInfo cannot be read; let the provider send plain JSON there")
	}
	return info, nil
}
