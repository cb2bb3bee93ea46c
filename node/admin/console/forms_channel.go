package console

import (
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// addChannel offers only the type mail. The other types name a file on the hosts, which a session may not do.
func addChannel(f *form) error {
	to := entries(f.ask(field{Name: "to", Label: "Send alerts to", Path: "to", Required: true, Lines: true, Example: "oncall@example.net",
		Help: "One mail address on each line. Choose a mailbox outside this mail system. Mail cannot report that mail itself fails, so add a chat too. " +
			"The console cannot add a channel for Slack, Teams, ntfy or a webhook, because its URL must be in a file on each host. " +
			"Root adds such a channel with postroadctl, as the manual's page monitoring.md describes."}))
	name := f.ask(field{Name: "name", Label: "Name of the channel", Path: "name", Required: true, Value: "mail", Folded: true})
	if !f.ready() {
		return nil
	}
	f.create(&directoryv1.Object{Metadata: &directoryv1.Metadata{Name: name}, Spec: &directoryv1.Object_Channel{Channel: &directoryv1.Channel{
		Type: directoryv1.ChannelType_CHANNEL_TYPE_MAIL, To: to}}})
	f.say("The nodes send mail to %s when a health check finds a problem, and again when the problem is resolved.", strings.Join(to, ", "))
	f.reason = "Add the channel " + name
	return nil
}
