package grants

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/authority/consoleusers"
	"github.com/postroad/postroad/node/authority/judge"
	"github.com/postroad/postroad/node/authority/trust"
	changev1 "github.com/postroad/postroad/proto/postroad/change/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd"
)

// grantLife bounds how long a node can act for a person who has lost the role.
const grantLife = 10 * time.Minute

// Refusal says why a person may not sign in, or may not go on. The person may read it, but not an error that wraps it.
// Any other error means that nobody can tell now.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// ErrWrongPassword is also the answer to an unknown name, so that nobody can find out which names exist.
const ErrWrongPassword Refusal = "the name or the password is wrong"

const (
	errStale          Refusal = "the sign-in has taken too long, or has begun in another browser"
	errSignInGone     Refusal = "this way to sign in does not exist any more"
	errAccountChanged Refusal = "your account or your sign-in has changed or expired"
)

// Service is GrantService in a member's process.
type Service struct {
	changev1.UnimplementedGrantServiceServer
	// Directory and Identity are the member's own.
	Directory *etcd.Directory
	Identity  *trust.Identity
	// Asker says who has made the call of a context, and Permit verifies what that caller shows.
	Asker  func(context.Context) (judge.Case, error)
	Permit func(ctx context.Context, written []byte) (trust.Permit, error)
	// Methods are the calls of the console that need a signature.
	Methods     []string
	SessionLife time.Duration
	Accounts    *consoleusers.Client
	Log         *zap.Logger

	tries sync.Map // a *rate.Limiter for each LDAP account that exists and was tried
}

// Grant implements the call.
func (s *Service) Grant(req *changev1.GrantRequest, stream grpc.ServerStreamingServer[changev1.GrantResponse]) error {
	ctx := stream.Context()
	// A majority confirms this read, so it has every withdrawn role. Strangers can cause it, so it leaves out the other kinds.
	conf, err := s.Directory.ConfigurationOf(ctx, directory.KindServer, directory.KindConsoleUser, directory.KindSignIn, directory.KindDirectorySource)
	if err != nil {
		return status.Error(codes.Unavailable, "this member does not reach a majority")
	}
	asks, err := s.Asker(ctx)
	if err != nil {
		return err
	}
	if err := stream.Send(&changev1.GrantResponse{}); err != nil {
		return err
	}
	return stream.Send(answerOf(s.grant(ctx, conf, asks, req)))
}

func answerOf(granted *changev1.GrantResponse, err error) *changev1.GrantResponse {
	if refusal, refused := errors.AsType[Refusal](err); refused {
		return &changev1.GrantResponse{Refusal: string(refusal)}
	} else if err != nil {
		return &changev1.GrantResponse{Fault: err.Error()}
	}
	return granted
}

func (s *Service) grant(ctx context.Context, conf *directory.Configuration, asks judge.Case, req *changev1.GrantRequest) (*changev1.GrantResponse, error) {
	if server, _ := conf.Server(asks.Node); asks.Perimeter || !directory.ServesSignIn(server.Spec) {
		return nil, Refusal(notServing(asks.Node))
	}
	if err := Check(conf, s.Identity.Name, asks.Node); err != nil {
		return nil, err
	}
	var a admission
	var err error
	switch {
	case req.GetCheck():
		return &changev1.GrantResponse{}, s.check(ctx, conf, req.GetSignIn())
	case len(req.GetTicket()) > 0:
		return s.renew(ctx, conf, asks.Node, req)
	case req.GetIdToken() != "":
		a, err = s.byToken(ctx, conf, asks.Node, req)
	default:
		a, err = s.byPassword(ctx, conf, req.GetName(), req.GetPassword())
	}
	if err != nil {
		return nil, err
	}
	a.Person.Organization = s.Identity.Name.Organization
	a.Until = time.Now().Add(s.SessionLife)
	a.shorten(a.Account)
	s.Log.Info("console_session_granted", zap.String("who", a.Person.Name), zap.String("role", string(a.Person.Role)),
		zap.String("server", asks.Node), zap.String("object", a.Kind+"/"+a.Object), zap.String("account", a.Account.ID),
		zap.Duration("valid_for", time.Until(a.Until).Round(time.Minute)))
	return s.sign(asks.Node, a)
}

// renew judges the role of a ticket's person again.
func (s *Service) renew(ctx context.Context, conf *directory.Configuration, node string, req *changev1.GrantRequest) (*changev1.GrantResponse, error) {
	p, err := s.Permit(ctx, req.GetTicket())
	if err != nil {
		return nil, Refusal("the session is no longer valid (" + err.Error() + ")")
	}
	var a admission
	if p.Member == "" || p.Method != changev1.GrantService_Grant_FullMethodName || json.Unmarshal(p.Grounds, &a) != nil {
		return nil, Refusal("no member of etcd has begun this session")
	}
	if err := s.confirm(ctx, conf, &a, req); err != nil {
		return nil, err
	}
	return s.sign(node, a)
}

// sign also signs the ticket again, so that a session outlives the certificate of the member that began it.
func (s *Service) sign(node string, a admission) (*changev1.GrantResponse, error) {
	grounds, err := json.Marshal(a)
	if err != nil {
		return nil, err
	}
	uri := trust.Name{Organization: a.Person.Organization, Role: trust.RoleServer, Name: node}.String()
	answer := &changev1.GrantResponse{Delegations: map[string][]byte{}}
	ticket := trust.Permit{Node: uri, Method: changev1.GrantService_Grant_FullMethodName, Grounds: grounds}
	if answer.Ticket, err = s.Identity.Grant(ticket, a.Person, a.Until); err != nil {
		return nil, err
	}
	for _, method := range s.Methods {
		if !a.Person.Role.MayDelegate(method) {
			continue
		}
		if answer.Delegations[method], err = s.Identity.Grant(trust.Permit{Node: uri, Method: method}, a.Person, time.Now().Add(grantLife)); err != nil {
			return nil, err
		}
	}
	return answer, nil
}

// Check says why a host's grants for a node do not count. A member whose certificate was issued by
// hand has the role server, and differs from a node only in that it has no Server.
func Check(conf *directory.Configuration, signer trust.Name, node string) error {
	if server, _ := conf.Server(node); !directory.ServesSignIn(server.Spec) {
		return errors.New(notServing(node))
	}
	if _, isNode := conf.Server(signer.Name); isNode && signer.Role != trust.RoleMember {
		return fmt.Errorf("the certificate of the node %s cannot sign for people; "+
			"give the member of etcd on that host a certificate of its own, with `postroad ca issue --member %[1]s`", signer.Name)
	}
	return nil
}

func notServing(node string) string {
	return fmt.Sprintf("Server/%s does not let people sign in; that needs `signIn: true` and a server outside the perimeter", node)
}
