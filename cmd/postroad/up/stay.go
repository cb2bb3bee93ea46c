package up

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// stay puts the addresses of this start back when somebody applies a file with others, such
// as the one that the organisation came from: the nodes would not listen there.
func (c *cluster) stay(ctx context.Context) error {
	d, err := c.openDirectory(ctx)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Watch(ctx, directory.Position{}, func(e directory.Event) error {
		astray := c.org.astray(e.Put)
		if len(astray) == 0 {
			return nil
		}
		_, _, _, err := d.Apply(authored(ctx), astray, false)
		switch {
		case ctx.Err() != nil || errors.Is(err, directory.ErrConflict): // the newer change comes here, too
		case err != nil:
			c.say("no node listens on the applied addresses, and they could not be reset: %v", err)
		default:
			c.say("applied addresses at which no node listens; put back, as in %s, for %d objects", c.at.organization(), len(astray))
		}
		return nil
	})
}

// astray are the objects among put that lead away from where a node listens, corrected.
func (o *organization) astray(put []*directoryv1.Object) []*directoryv1.Object {
	var all []*directoryv1.Object
	for _, obj := range put {
		fixed := proto.CloneOf(obj)
		switch {
		case obj.GetServer() != nil:
			i := slices.IndexFunc(o.servers, func(s server) bool { return s.name == obj.GetMetadata().GetName() })
			if i < 0 {
				continue // it gets its process at the next start
			}
			to := fixed.GetServer()
			to.SmtpAddress = o.servers[i].smtp
			to.GossipAddress = o.servers[i].gossip
			to.AdminAddress = o.servers[i].admin
		case obj.GetVirtualServer() != nil:
			i := slices.IndexFunc(o.objects, func(p *directoryv1.Object) bool {
				return p.GetVirtualServer() != nil && p.GetMetadata().GetName() == obj.GetMetadata().GetName()
			})
			if i < 0 || !o.moved && !o.leaves(obj.GetVirtualServer(), o.objects[i].GetVirtualServer()) {
				continue
			}
			bind(fixed.GetVirtualServer(), o.objects[i].GetVirtualServer().GetBindings()...)
		}
		if !proto.Equal(fixed, obj) {
			all = append(all, fixed)
		}
	}
	return all
}

// leaves says whether a virtual server gives up the address at which other nodes reach its server.
func (o *organization) leaves(now, before *directoryv1.VirtualServer) bool {
	return slices.ContainsFunc(o.servers, func(s server) bool {
		return s.name == before.GetServer() && slices.Contains(before.GetBindings(), s.smtp) && !slices.Contains(now.GetBindings(), s.smtp)
	})
}
