package postfix

import "strings"

// convertNotices converts the classes of events that Postfix reported to the postmaster.
func (c *converter) convertNotices() {
	const name = "notify_classes"
	if !c.main.changed(name) {
		return
	}
	for _, class := range list(strings.ToLower(c.main.get(name))) {
		setting := c.main.label(name) + ", " + class
		switch class {
		case "resource", "software": // parameters.txt has the reason
		case "bounce":
			c.copyBounces(setting)
		default:
			c.NotPossible(setting, "The postmaster gets no notices of these events.", "Use the log, and the alerts of docs/monitoring.md.")
		}
	}
}

func (c *converter) copyBounces(setting string) {
	const name = "bounce_notice_recipient"
	to := c.qualified(c.main.get(name))
	if !isAddress(to) {
		c.main.notPossible(name, "The value is not one address, so no copies of bounces are sent.", "Set ndrCopyTo of the virtual servers.")
		return
	}
	for _, l := range c.listeners {
		l.spec.NdrCopyTo = to
	}
	c.Converted(setting, "ndrCopyTo")
	c.main.convertedIfSet("ndrCopyTo", name)
}
