package provider

import "strings"

// Credentials tells the kind of credentials that a provider's host accepts from a kind for another of its services. Both are
// known by their user names, because the buttons that create them are renamed.
type Credentials struct {
	Name, UserPrefix string
	// Other is the service whose user names begin with OtherPrefix.
	Other, OtherPrefix string
}

// String names the right kind, and says how to recognise it. It is empty for the zero value.
func (c Credentials) String() string {
	if c.Name == "" {
		return ""
	}
	return c.Name + " (" + c.UserPrefix + "..., not " + c.Other + "'s " + c.OtherPrefix + "...)"
}

// Mismatch returns the fix for a refused user who belongs to the other service, and "" for any other user.
func (c Credentials) Mismatch(user string) string {
	if c.OtherPrefix == "" || !strings.HasPrefix(user, c.OtherPrefix) {
		return ""
	}
	return "create " + c.Name + ", whose user name begins with " + c.UserPrefix + ", and replace both the user and the password, " +
		"because this host does not accept the credentials of " + c.Other + ", a separately billed service whose users begin with " + c.OtherPrefix
}
