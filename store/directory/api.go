package directory

import (
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// api checks the submission API of a virtual server.
func (c *checker) api(v *directoryv1.VirtualServer) {
	bindings := v.GetApi().GetBindings()
	for i, b := range bindings {
		if !validBinding(b) {
			c.failf(item("api.bindings", i), `is %q, must be ADDRESS:PORT with an IP address or nothing before the colon; write ":8587"`, b)
		}
	}
	noAuth := slices.ContainsFunc(v.GetProtocol().GetWithout(), func(k string) bool { return strings.EqualFold(k, "AUTH") })
	if len(bindings) > 0 && (noAuth || v.GetAuthentication().GetNoBasic()) {
		c.failf("api", "needs passwords, but authentication.noBasic or protocol.without turns them off; use a virtual server with preset submission")
	}
}

// apiPorts checks that each binding of the API has its port to itself among the virtual servers of one server.
func (c *checker) apiPorts(list []VirtualServer) {
	for _, v := range list {
		c.at = Key{Kind: KindVirtualServer, Name: v.Name}
		own := v.Spec.GetApi().GetBindings()
		for i, b := range own {
			for _, other := range list {
				api := other.Spec.GetApi().GetBindings()
				if other.Name == v.Name {
					api = own[:i]
				}
				if validBinding(b) && SharedBinding([]string{b}, slices.Concat(Bindings(other.Spec), api)) != "" {
					c.failf(item("api.bindings", i), "%s is taken by VirtualServer/%s, and the API cannot share a port; choose another port", b, other.Name)
				}
			}
		}
	}
}
