package issuer

import (
	"context"
	"crypto/x509"
	"fmt"

	"github.com/postroad/postroad/node/authority/trust"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
)

// AskEndpoints asks the node on a member's own host by which URLs it reaches etcd. A member that
// has lost its data folder has no other record of the members that joined after it.
func AskEndpoints(ctx context.Context, member *trust.Identity, adminAddress string) ([]string, error) {
	p := &issuerv1.Petition{Kind: &issuerv1.Petition_Endpoints{Endpoints: &issuerv1.EndpointsRequest{}}}
	reply, err := petition(ctx, dialDirectly, adminAddress, member.ClientTLS(member.Name.Name), p)
	if err != nil {
		return nil, err
	}
	urls := reply.GetEndpoints().GetUrls()
	if len(urls) == 0 {
		return nil, fmt.Errorf("the node at %s names no member of etcd", adminAddress)
	}
	return urls, nil
}

// endpoints answers [AskEndpoints]. Every node does, not only the issuer.
func (i *Issuer) endpoints(chain []*x509.Certificate) (*issuerv1.Reply, error) {
	name, err := i.cfg.Identity.Verify(chain)
	if err != nil {
		return nil, err
	}
	if name.Role != trust.RoleMember {
		return nil, fmt.Errorf("%s %s: only a member of etcd may ask for the other members", name.Role, name.Name)
	}
	return &issuerv1.Reply{Kind: &issuerv1.Reply_Endpoints{Endpoints: &issuerv1.EndpointsResponse{Urls: i.cfg.Endpoints()}}}, nil
}
