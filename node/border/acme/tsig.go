package acme

import (
	"encoding/base64"
	"regexp"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/store/secretfile"
)

// tsigKey signs dynamic updates (RFC 8945).
type tsigKey struct{ name, algorithm, secret string }

var (
	// A secret may contain "//", so a comment must begin a line or follow a space.
	bindComment   = lazyregexp.New(`(?m)(^|\s)(#|//).*$`)
	bindName      = lazyregexp.New(`\bkey\s+"?([^"\s{]+)"?\s*\{`)
	bindAlgorithm = lazyregexp.New(`\balgorithm\s+"?([\w.-]+)"?\s*;`)
	bindSecret    = lazyregexp.New(`\bsecret\s+"([^"]+)"\s*;`)
)

// readTSIG reads BIND's key statement, or the ALGORITHM:NAME:SECRET of nsupdate and Knot. Its errors
// quote nothing from the file.
func readTSIG(path string) (tsigKey, error) {
	file, err := secretfile.Text(path)
	if err != nil {
		return tsigKey{}, problemf(causeFile, "tls.acme.dnsUpdate.tsigKeyFile: %v", err)
	}
	text := strings.TrimSpace(bindComment().ReplaceAllString(string(file), ""))
	only := func(field *regexp.Regexp) string {
		if m := field.FindAllStringSubmatch(text, -1); len(m) == 1 {
			return m[0][1]
		}
		return ""
	}
	k := tsigKey{only(bindName()), only(bindAlgorithm()), only(bindSecret())}
	if parts := strings.Split(text, ":"); len(parts) == 3 {
		k = tsigKey{parts[1], parts[0], parts[2]}
	}
	_, isName := dns.IsDomainName(k.name)
	k.name, k.algorithm = dns.CanonicalName(k.name), dns.CanonicalName(k.algorithm)
	switch secret, err := base64.StdEncoding.DecodeString(k.secret); {
	case !isName || err != nil || len(secret) == 0:
		return tsigKey{}, problemf(causeFile, "%s must hold one TSIG key, as `tsig-keygen` writes it or as ALGORITHM:NAME:SECRET", path)
	case !slices.Contains([]string{dns.HmacSHA1, dns.HmacSHA224, dns.HmacSHA256, dns.HmacSHA384, dns.HmacSHA512}, k.algorithm):
		return tsigKey{}, problemf(causeFile, "the TSIG key in %s has an unsupported algorithm; make one with hmac-sha256", path)
	}
	return k, nil
}
