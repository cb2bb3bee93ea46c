package directory

import (
	"time"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// DefaultCertificateLifetime is used when the Organization sets no certificateLifetime.
const DefaultCertificateLifetime = 90 * 24 * time.Hour

// Strict reports whether the organisation has switched on all protections.
func (c *Configuration) Strict() bool {
	return c.Organization().Spec.GetSecurity() == directoryv1.Security_SECURITY_STRICT
}

// KeepingSecurity returns an Organization that omits `security` with the stored value, so that an older file or backup
// does not end strict mode. It returns any other object as it is.
func KeepingSecurity(want, current *Object) *Object {
	stored := current.GetOrganization().GetSecurity()
	if !omitsSecurity(want) || stored == directoryv1.Security_SECURITY_UNSPECIFIED {
		return want
	}
	want = proto.CloneOf(want)
	want.GetOrganization().Security = stored
	return want
}

func omitsSecurity(o *Object) bool {
	return o.GetOrganization() != nil && o.GetOrganization().GetSecurity() == directoryv1.Security_SECURITY_UNSPECIFIED
}

// CheckEditedSecurity refuses an edit of the current object that removes `security: strict`. [Merge] would keep the
// value, and the author would believe that strict mode is off.
func CheckEditedSecurity(edited, current *Object) error {
	hasRead := edited.GetMetadata().GetRevision() == current.GetMetadata().GetRevision()
	if hasRead && IsStrict(current) && omitsSecurity(edited) {
		return Invalid([]Problem{NewProblem(KeyOf(edited), "security", "keeps its value if it is removed; to leave strict mode, set it to off")})
	}
	return nil
}

// CertificateLifetime returns how long the issuer's certificates are valid.
func (c *Configuration) CertificateLifetime() time.Duration {
	return durationOr(c.Organization().Spec.GetCertificateLifetime(), DefaultCertificateLifetime)
}
