package node

import (
	"path/filepath"
	"time"

	"github.com/postroad/postroad/node/observe/devices"
	"github.com/postroad/postroad/store/catalog"
	"github.com/postroad/postroad/store/directory"
)

// startDevices must come before the virtual servers start, so that it stops after their last message.
func (n *Node) startDevices(p *parts, c *catalog.Catalog) {
	n.devices = devices.Open(filepath.Join(n.cfg.Data, "device-records"), n.log.Named("devices"), time.Now())
	p.run("device records", n.devices.Run)
	p.add("list of devices", c.Subscribe(func(conf *directory.Configuration) { n.devices.Follow(conf, n.cfg.Name, time.Now()) }))
}
