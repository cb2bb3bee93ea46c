package admin

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/authority/trust"
)

// keepDetails refuses a server with hashedRecipients every call whose answer could name a
// recipient. Queues and tracking name recipients just as the directory does.
func (s *Server) keepDetails(ctx context.Context, rights trust.Rights) error {
	if s.cfg.Hashed == nil || !s.fromNode(ctx) || rights.Impersonal {
		return nil
	}
	name, err := trust.NameOf(certificate(ctx))
	if err == nil && s.cfg.Hashed(name.Name) {
		return status.Errorf(codes.PermissionDenied, "Server/%s has hashedRecipients, so other nodes tell it only of servers and links; ask a node inside",
			name.Name)
	}
	return err
}

var errHashedBackup = errors.New("this server has hashedRecipients, so its backup would have no recipients and no accounts; back up through a node inside")

// hasDetails says why this node cannot make a backup.
func (s *Server) hasDetails() error {
	if s.cfg.Hashed != nil && s.cfg.Hashed(s.cfg.Node.Status().GetName()) {
		return status.Error(codes.FailedPrecondition, errHashedBackup.Error())
	}
	return nil
}
