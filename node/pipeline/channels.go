package pipeline

import "github.com/postroad/postroad/node/notice/channel"

// wireChannels makes the part that sends notices.
func (p *Pipeline) wireChannels() {
	p.Channels = channel.NewSender(channel.Config{Server: p.Self.Name, Directory: p.Catalog.Config})
}
