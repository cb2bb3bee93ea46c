package directory

import (
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// IsStrict reports whether an object is an Organization with `security: strict`.
func IsStrict(o *Object) bool {
	return o.GetOrganization().GetSecurity() == directoryv1.Security_SECURITY_STRICT
}

// DistrustsOwnAddress reports whether the own address of a container is trusted only where it is listed by itself.
// That is the default.
func (c *Configuration) DistrustsOwnAddress() bool {
	org := c.Organization().Spec
	return org == nil || org.DistrustOwnAddress == nil || *org.DistrustOwnAddress
}

// Forwards reports whether nodes forward connections for their neighbours.
func (c *Configuration) Forwards() bool { return c.Organization().Spec.GetForwarding() }

// protections are the settings that keep a compromised node from harming the others.
var protections = []struct {
	setting string
	on      func(*Object) bool
}{
	{"security: strict", IsStrict},
	{"signedOrders: true", func(o *Object) bool { return SignsActions(o.GetOrganization()) }},
	{"perimeter: true", func(o *Object) bool { return o.GetServer().GetPerimeter() }},
	{"hashedRecipients: true", func(o *Object) bool { return o.GetServer().GetHashedRecipients() }},
}

// LostProtections returns the protections that an object has before a change and lacks after it,
// as they are written in YAML. Either object may be nil.
func LostProtections(before, after *Object) (settings []string) {
	for _, p := range protections {
		if p.on(before) && !p.on(after) {
			settings = append(settings, p.setting)
		}
	}
	return settings
}

// Weakenings warns of each protection that changes switch off. An older file or backup does that
// without saying so.
func Weakenings(changes []Change) (warnings []Problem) {
	for _, ch := range changes {
		lost := LostProtections(ch.Before, ch.After)
		if ch.After == nil || len(lost) == 0 {
			continue
		}
		if IsStrict(ch.Before) {
			warnings = append(warnings, NewProblem(ch.Key(), "", "this change switches `security: strict` off, so any node can change the configuration; "+
				"to stay strict, write `security: strict` into the spec and apply it"))
			continue
		}
		warnings = append(warnings, NewProblem(ch.Key(), "", "this change switches a protection off; to keep it, write `%s` into the spec and apply it",
			strings.Join(lost, "` and `")))
	}
	return warnings
}

// BecomesStrict returns the change that makes an existing organisation strict, if there is one.
func BecomesStrict(changes []Change) (Change, bool) {
	for _, ch := range changes {
		if ch.Before != nil && !IsStrict(ch.Before) && IsStrict(ch.After) {
			return ch, true
		}
	}
	return Change{}, false
}
