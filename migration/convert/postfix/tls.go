package postfix

import (
	"fmt"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// level reads a security level of main.cf or master.cf. Postfix does not start with one that it lacks.
func (v view) level(name string) string {
	level := strings.ToLower(v.get(name))
	if levels := "none may encrypt dane dane-only fingerprint verify secure"; level != "" && !slices.Contains(list(levels), level) {
		v.fail(fmt.Errorf("%s is %q, must be one of %s; correct it", v.label(name), level, strings.Join(list(levels), ", ")))
	}
	return level
}

// tlsVersions are Postfix's names of the versions, the oldest first.
const tlsVersions = "sslv2 sslv3 tlsv1 tlsv1.1 tlsv1.2 tlsv1.3"

// allowsTLS says whether a list of protocols allows a version. A plain name excludes all versions that the list does not name.
func allowsTLS(protocols, version string) bool {
	versions := list(tlsVersions)
	named := []string(nil)
	asked := slices.Index(versions, version)
	for _, word := range split(strings.ToLower(protocols), ":,"+blanks) {
		name := strings.TrimLeft(word, "!<>=")
		operator := strings.TrimSuffix(word, name)
		i := slices.Index(versions, name)
		switch {
		case i < 0:
			return false
		case operator == "":
			named = append(named, name)
		case operator == "!" && i != asked, operator == ">=" && i <= asked, operator == "<=" && i >= asked:
		default:
			return false
		}
	}
	return named == nil || slices.Contains(named, version)
}

// allowsModernTLS also takes a list that only fails to name TLS 1.3, as those do that were written before that version.
func allowsModernTLS(protocols string) bool {
	return allowsTLS(protocols, "tlsv1.2") && allowsTLS(protocols+" tlsv1.3", "tlsv1.3")
}

// convertVersions reads the one list of versions that a service uses.
func (l *listener) convertVersions(tls *directoryv1.ServerTLS) {
	name, unused := "smtpd_tls_protocols", "smtpd_tls_mandatory_protocols"
	if tls.Required || tls.Implicit {
		name, unused = unused, name
	}
	protocols := l.peekValue(name)
	l.oldTLS = allowsTLS(protocols, "tlsv1") || allowsTLS(protocols, "tlsv1.1")
	if allowsTLS(protocols, "tlsv1.3") && !allowsTLS(protocols, "tlsv1.2") {
		tls.OnlyTls13 = true
		l.converted(name, "tls.onlyTls13")
	} else if l.oldTLS && allowsModernTLS(protocols) {
		l.converted(name, "TLS 1.2 and 1.3 only; \"Before the switch\" has the fix for devices with an older version")
	}
	if l.service.options[unused] != nil {
		l.NotNeeded(l.label(unused), "At its security level, the service uses the other list of versions.")
	}
}

// mtaSTSResolver matches the table that the manual of postfix-mta-sts-resolver gives.
var mtaSTSResolver = lazyregexp.New(`^socketmap:(inet:(localhost|127\.0\.0\.1):8461|unix:.*mta-sts.*):postfix$`)

// convertMTASTS replaces that resolver by Postroad's own. An entry of an earlier table overrides it, as any entry overrides the level dane.
func (v *smtpClient) convertMTASTS(dane bool) {
	const name = "smtp_tls_policy_maps"
	overriding := v.policies
	if i := slices.IndexFunc(v.list(name), mtaSTSResolver().MatchString); i >= 0 {
		v.outbound().MtaSts = new(true)
		v.router.requiresTLS = true
		overriding = overriding[:i]
		v.trustedAuthorities()
		v.converted(name, "outbound.mtaSts in place of the MTA-STS resolver; it applies to all mail for MX hosts, and DANE takes precedence")
	} else if !dane {
		return
	}
	for _, t := range overriding {
		for _, e := range t.entries {
			switch out := v.outbound(); {
			case strings.HasPrefix(strings.ToLower(e.value), "dane"), t.form == indexed && strings.ContainsAny(e.key, "[:"), slices.Contains(out.ExemptDomains, e.key):
			case t.form == indexed && isDomain(e.key) && v.service.options[name] == nil:
				out.ExemptDomains = append(out.ExemptDomains, e.key)
				v.converted(name, "outbound.exemptDomains for the domains whose entries override DANE and MTA-STS")
			default:
				v.NotPossible(e.where, "DANE or MTA-STS applies in spite of this entry, so mail may wait.", "List the domains in outbound.exemptDomains.")
			}
		}
	}
}

// certificateNames are those that the levels verify and secure accept, separated by blanks.
func (v view) certificateNames(setting, level, attributes string) string {
	name := "smtp_tls_" + level + "_cert_match"
	names := split(strings.ToLower(v.get(name)), ":, \t")
	v.convertedIfSet("certificateNames of the connectors", name)
	var own []string
	for _, attribute := range list(attributes) {
		if key, value, _ := strings.Cut(attribute, "="); key == "match" {
			own = append(own, split(value, ":")...)
		} else if key == "tafile" || key == "servername" {
			v.NotPossible(setting, "Postroad has nothing like "+key+", and trusts the authorities of the system. Mail waits if the check fails.",
				"Try the connector with `postroadctl doctor`.")
		}
	}
	if own != nil {
		names = own
	}
	return strings.Join(names, " ")
}

// tlsPolicy reads a security level. A level that Postroad lacks gets the strictest policy, under which mail waits.
func (v view) tlsPolicy(setting, policy string) (_ directoryv1.TLSPolicy, names string) {
	level, attributes := cutWord(strings.ToLower(strings.ReplaceAll(policy, ",", " ")))
	for _, attribute := range list(attributes) {
		if protocols, ok := strings.CutPrefix(attribute, "protocols="); ok && level != "none" && !allowsModernTLS(protocols) {
			v.NotPossible(setting, "Postroad uses both TLS 1.2 and TLS 1.3.", "Check that your rules for TLS allow that.")
		} else if ok && level != "none" && !allowsTLS(protocols, "tlsv1.3") {
			v.Converted(setting, "TLS 1.2 and also TLS 1.3, which the list does not name")
		}
	}
	v.router.requiresTLS = v.router.requiresTLS || !slices.Contains([]string{"", "may", "none"}, level)
	switch level {
	case "", "may":
		return tlsIfOffered, ""
	case "none":
		return tlsNone, ""
	case "encrypt":
		return tlsRequired, ""
	case "dane":
		if v.level("smtp_tls_security_level") == level {
			v.outbound().Dane = true
			v.converted("smtp_tls_security_level", "outbound.dane, which needs a validating name server on a loopback address")
		} else {
			v.NotPossible(setting, "DANE cannot be switched on for single domains.", "Set outbound.dane for all.")
		}
		return tlsIfOffered, ""
	case "verify", "secure":
		names = v.certificateNames(setting, level, attributes)
		v.router.verifies = true
		v.trustedAuthorities()
	default:
		v.NotPossible(setting, "Postroad has no level "+level+". The connector demands a valid certificate for the host's name, and mail waits without one.",
			"Change its tls, or set outbound.dane.")
	}
	return tlsVerified, names
}

func (v view) trustedAuthorities() {
	for _, name := range []string{"smtp_tls_CAfile", "smtp_tls_CApath"} {
		file := strings.TrimSuffix(v.get(name), "/")
		if file != "" && !slices.ContainsFunc([]string{"/ca-certificates.crt", "/ca-bundle.crt", "/ca-bundle.pem",
			"/ca-root-nss.crt", "/ssl/cert.pem", "/ssl/certs", "/tls/certs"},
			func(end string) bool { return strings.HasSuffix(file, end) }) {
			v.notPossible(name, "Postroad trusts the authorities of the system. Mail waits if a host's certificate is from another one.",
				"Add your authority to the system, for example with update-ca-certificates.")
		} else {
			v.convertedIfSet("the authorities of the system, which Postroad trusts", name)
		}
	}
}
