package directory

import (
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Channel is a place where people are told of findings.
type Channel = Entry[*directoryv1.Channel]

// maxChannelRecipients is small because no queue paces the mail of a channel.
const maxChannelRecipients = 10

// Channels returns all channels.
func (c *Configuration) Channels() []Channel { return c.channels.list }

// ChannelsOf returns the channels to which a server may send.
func (c *Configuration) ChannelsOf(server string) []Channel {
	s, known := c.Server(server)
	return slices.DeleteFunc(slices.Clone(c.channels.list), func(ch Channel) bool { return !known || !maySend(s, ch) })
}

// ChannelServers returns the names of the servers that may send to a channel.
func (c *Configuration) ChannelServers(ch Channel) (names []string) {
	for _, s := range c.servers.list {
		if maySend(s, ch) {
			names = append(names, s.Name)
		}
	}
	return names
}

// maySend leaves only the heartbeat to a server with hashedRecipients, since notices name people.
func maySend(s Server, ch Channel) bool {
	only := ch.Spec.GetServers()
	return (len(only) == 0 || slices.Contains(only, s.Name)) && (IsHeartbeat(ch) || !s.Spec.GetHashedRecipients())
}

// ChannelLeavesBy says whether a bridgehead of the connector with that name may send to a channel.
func (c *Configuration) ChannelLeavesBy(ch Channel, connector string) bool {
	var group string
	var bridgeheads []string
	if e, ok := c.SMTPConnector(connector); ok {
		group, bridgeheads = e.Spec.GetRoutingGroup(), e.Spec.GetLocalBridgeheads()
	} else if e, ok := c.ForeignConnector(connector); ok {
		group, bridgeheads = e.Spec.GetRoutingGroup(), e.Spec.GetLocalBridgeheads()
	}
	return slices.ContainsFunc(c.servers.list, func(s Server) bool {
		return maySend(s, ch) && s.Spec.GetRoutingGroup() == group && (len(bridgeheads) == 0 || slices.Contains(bridgeheads, s.Name))
	})
}

// IsHeartbeat says whether a channel is called while all is well, and so takes no notices.
func IsHeartbeat(ch Channel) bool {
	return ch.Spec.GetType() == directoryv1.ChannelType_CHANNEL_TYPE_HEARTBEAT
}

// ChannelTypeName returns the type of a channel as it is written, such as "slack".
func ChannelTypeName(ch *directoryv1.Channel) string {
	types := ch.GetType().Descriptor()
	if v := types.Values().ByNumber(ch.GetType().Number()); v != nil {
		return EnumText(types, v)
	}
	return "unknown"
}

func (c *checker) channel(ch *directoryv1.Channel) {
	for i, name := range ch.GetServers() {
		c.references(item("servers", i), KindServer, name, c.exists(KindServer, name))
		if c.servers[name].GetHashedRecipients() && !IsHeartbeat(Channel{Spec: ch}) {
			c.failf(item("servers", i), "is %q, which has hashedRecipients and so sends only heartbeats; name a server inside", name)
		}
	}
	switch ch.GetType() {
	case directoryv1.ChannelType_CHANNEL_TYPE_UNSPECIFIED:
		c.failf("type", "is missing; write slack, teams, ntfy, webhook, mail or heartbeat")
	case directoryv1.ChannelType_CHANNEL_TYPE_MAIL:
		c.mailChannel(ch)
	default:
		if ch.GetUrlFile() == "" {
			c.failf("urlFile", "is missing; write the URL into a file, and name the file like /etc/postroad/NAME.url")
		}
		c.secretFile("urlFile", ch.GetUrlFile())
		if len(ch.GetTo()) > 0 || ch.GetFrom() != "" {
			c.failf("type", "is %s, which has no addresses; remove to and from, or write the type mail", ChannelTypeName(ch))
		}
	}
}

func (c *checker) mailChannel(ch *directoryv1.Channel) {
	if ch.GetUrlFile() != "" {
		c.failf("urlFile", "is not used with the type mail; remove it")
	}
	if n := len(ch.GetTo()); n == 0 || n > maxChannelRecipients {
		c.failf("to", "has %d addresses, must have 1 to %d; write it like [oncall@example.com]", n, maxChannelRecipients)
	}
	address := func(field, a string) {
		if err := checkAddress(a); err != nil {
			c.failf(field, "is %q: %v; correct it", a, err)
		}
	}
	for i, a := range ch.GetTo() {
		address(item("to", i), a)
	}
	if ch.GetFrom() != "" {
		address("from", ch.GetFrom())
	}
}
