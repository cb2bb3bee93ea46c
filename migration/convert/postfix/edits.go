package postfix

import "strings"

// This file has the parameters that Postroad can follow with one value only. For another value, the report prints the
// edit that makes the conversion complete.

// edit is the cure that gives a parameter another value.
func (v view) edit(name, value string) string {
	if s := v.setting(name); s != nil && s.service != nil {
		return "In your copy of master.cf, replace `" + name + "=" + s.value + "` with `" + name + "=" + value + "`, and convert again."
	}
	return "Add the line `" + name + " = " + value + "` at the end of your copy of main.cf, and convert again."
}

// reportSoftBounce reports each line that turns permanent failures into temporary ones.
func (c *converter) reportSoftBounce() {
	const name = "soft_bounce"
	for _, s := range c.source.settings {
		v := view{c, s.service}
		if s.name == name && strings.EqualFold(v.peekValue(name), "yes") && v.withoutEffect(s) != unusedWay {
			v.notPossible(name, "Postroad refuses and returns mail for good, where Postfix had it tried again. "+
				"The replay shows beforehand which mail it refuses, and failedMail of the Organization keeps returned mail so that it can be sent again.",
				v.edit(name, "no"))
		}
	}
}

// convertRemoteDomain accounts for the domain that completes the header addresses of clients outside
// local_header_rewrite_clients. A virtual server has one such domain for all its clients, which is myorigin.
func (c *converter) convertRemoteDomain() {
	const name = "remote_header_rewrite_domain"
	switch domain := strings.ToLower(c.main.get(name)); domain {
	case "":
	case c.origin:
		c.main.converted(name, "oldDevices, and rewrite rules that apply to the header fields of all clients")
		c.differs("Addresses in To and Cc of a client that may not relay get no domain. Postfix added remote_header_rewrite_domain.")
		if c.main.yes("append_dot_mydomain") && !strings.EqualFold(c.main.get("mydomain"), domain) {
			c.differs("A host name without a dot gets mydomain in the header of all clients, and never remote_header_rewrite_domain.")
		}
	default:
		c.main.notPossible(name, "Header addresses without a domain get @"+c.origin+" and not @"+domain+", also the From of an untrusted client. "+
			"After the switch, remove oldDevices from a virtual server for the Internet to stop that.", c.main.edit(name, c.origin))
	}
}
