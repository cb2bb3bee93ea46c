// Package envproxy chooses the HTTP proxy from HTTPS_PROXY, HTTP_PROXY and NO_PROXY.
//
// It replaces the function of net/http, which ignores a value that it cannot parse, and can take a part
// of an unencoded password for the proxy's host name. No error of this package quotes a value.
package envproxy

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"golang.org/x/net/http/httpproxy"
)

// ErrInvalid follows the name of the variable in every error of this package.
var ErrInvalid = errors.New("is not a valid proxy URL")

// Fix is the advice for [ErrInvalid].
const Fix = "write the variable as a URL like http://proxy.example.com:3128, percent-encode its user and password " +
	"(%25 for %, %23 for #, %2F for /, %3F for ?, %40 for @, %20 for a space), and restart the node"

// For is the Proxy function of an [http.Transport]. If the variable is invalid, a request that
// needs the proxy fails instead of bypassing it.
func For(r *http.Request) (*url.URL, error) {
	if exempt(r.URL) {
		return nil, nil
	}
	return proxyOf(r.URL.Scheme)
}

// Check returns an error if one of the variables is invalid.
func Check() error {
	_, secure := proxyOf("https")
	_, plain := proxyOf("http")
	return errors.Join(secure, plain)
}

// exempt reports whether a URL is on this host or in NO_PROXY.
func exempt(to *url.URL) bool {
	const placeholder = "proxy.invalid"
	_, except := lookup("no_proxy")
	config := httpproxy.Config{HTTPProxy: placeholder, HTTPSProxy: placeholder, NoProxy: except}
	proxy, err := config.ProxyFunc()(to)
	return err == nil && proxy == nil
}

func proxyOf(scheme string) (*url.URL, error) {
	name, value := lookup(scheme + "_proxy")
	if value = strings.TrimSpace(value); value == "" {
		return nil, nil
	}
	if !strings.Contains(value, "://") {
		value = "http://" + value
	}
	proxy, err := url.Parse(value)
	// An @ after the host means that a /, ? or # in the password has ended the host too early.
	if err != nil || proxy.Host == "" || strings.Contains(proxy.Path+proxy.RawQuery+proxy.Fragment, "@") {
		return nil, fmt.Errorf("%s %w", name, ErrInvalid)
	}
	return proxy, nil
}

// lookup prefers the upper-case variable, as net/http does.
func lookup(lower string) (name, value string) {
	if upper := strings.ToUpper(lower); os.Getenv(upper) != "" {
		return upper, os.Getenv(upper)
	}
	return lower, os.Getenv(lower)
}
