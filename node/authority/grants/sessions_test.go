package grants

import (
	"context"
	"crypto/x509"
	"errors"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/authority/judge"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trust/trusttest"
	changev1 "github.com/postroad/postroad/proto/postroad/change/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	password   = "plum-Tree-4711-fog"
	act, apply = queuev1.QueueService_Act_FullMethodName, directoryv1.DirectoryService_Apply_FullMethodName
)

// world has a member, the servers paris with signIn and oslo without, and the operator otto.
type world struct {
	t       *testing.T
	ca      *trusttest.Authority
	service *Service
	objects map[string]*directory.Object
	folder  string
	down    error // why no member answers
}

func newWorld(t *testing.T) *world {
	keys, err := directory.HashPassword(password)
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, ca: trusttest.New(t, "example"), folder: t.TempDir(), objects: map[string]*directory.Object{
		"paris": {Spec: &directoryv1.Object_Server{Server: &directoryv1.Server{SignIn: true}}},
		"oslo":  {Spec: &directoryv1.Object_Server{Server: &directoryv1.Server{}}},
		"otto":  {Spec: &directoryv1.Object_ConsoleUser{ConsoleUser: &directoryv1.ConsoleUser{Role: directoryv1.ConsoleRole_CONSOLE_ROLE_OPERATOR, Keys: keys}}},
	}}
	for name, o := range w.objects {
		o.Metadata = &directoryv1.Metadata{Name: name, Guid: uuid.NewString(), Revision: 1}
	}
	member := w.ca.Identity(trust.RoleMember, "paris")
	paris := w.ca.Identity(trust.RoleServer, "paris").Certificate().Leaf
	w.service = &Service{Identity: member, Methods: []string{act, apply}, SessionLife: 8 * time.Hour, Log: zap.NewNop(),
		Permit: func(_ context.Context, written []byte) (trust.Permit, error) {
			return member.PermitOrGrant(written, paris, time.Now(), func(trust.Name, []*x509.Certificate, string) error { return nil })
		}}
	return w
}

func (w *world) configuration() *directory.Configuration {
	conf, err := directory.NewConfiguration(1, slices.Collect(maps.Values(w.objects)))
	if err != nil {
		w.t.Fatal(err)
	}
	return conf
}

// node returns the sessions of a new run of a node.
func (w *world) node(name string) *Sessions {
	return &Sessions{Node: name, Configuration: w.configuration, Folder: w.folder, Idle: time.Hour,
		Call: func(ctx context.Context, try func(context.Context, grpc.ClientConnInterface, func()) error) (bool, error) {
			if w.down != nil {
				return false, w.down
			}
			return true, try(ctx, &line{world: w, node: name}, func() {})
		}}
}

func (w *world) signIn() *Session {
	s, err := w.node("paris").ByPassword(w.t.Context(), "secret", "otto", password)
	if err != nil {
		w.t.Fatal(err)
	}
	return s
}

// line carries one call to the service, and answers each read with the result.
type line struct {
	grpc.ClientConnInterface
	grpc.ClientStream
	*world
	node   string
	answer *changev1.GrantResponse
}

func (l *line) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return l, nil
}
func (l *line) CloseSend() error    { return nil }
func (l *line) RecvMsg(m any) error { proto.Merge(m.(proto.Message), l.answer); return nil }
func (l *line) SendMsg(m any) error {
	l.answer = answerOf(l.service.grant(l.t.Context(), l.configuration(), judge.Case{Node: l.node}, m.(*changev1.GrantRequest)))
	return nil
}

func wantError(t *testing.T, err error, refusal bool, text string) {
	t.Helper()
	if _, is := errors.AsType[Refusal](err); err == nil || is != refusal || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v (a refusal: %t), want %q (a refusal: %t)", err, is, text, refusal)
	}
}

func TestWhoGetsGrants(t *testing.T) {
	w := newWorld(t)
	if s := w.signIn(); s.Person.Role != trust.RoleOperator || s.Delegation(act) == nil || s.Delegation(apply) != nil {
		t.Errorf("%v must get the grants of an operator, and no others", s.Person)
	}
	try := func(node *Sessions) error {
		_, err := node.ByPassword(t.Context(), "secret", "otto", password)
		return err
	}
	wantError(t, try(w.node("oslo")), true, "Server/oslo does not let people sign in")

	outside := w.node("paris")
	outside.Call = func(context.Context, func(context.Context, grpc.ClientConnInterface, func()) error) (bool, error) {
		return false, nil
	}
	wantError(t, try(outside), false, "With any other etcd")

	w.service.Identity = w.ca.Identity(trust.RoleServer, "oslo")
	wantError(t, try(w.node("paris")), false, "postroad ca issue --member oslo")
}

func TestOnlyAMembersTicketIsRenewed(t *testing.T) {
	w := newWorld(t)
	s := w.signIn()
	s.kept.Ticket = s.Delegation(act)
	wantError(t, s.renew(t.Context()), true, "no member of etcd has begun")
}

func TestHowLongASessionLasts(t *testing.T) {
	for name, story := range map[string]func(*testing.T, *world, *Session){
		"eight hours of use, over restarts": func(t *testing.T, w *world, s *Session) {
			for range 9 {
				time.Sleep(50 * time.Minute)
				before := s.kept.Confirmed
				if s = w.node("paris").Resume("secret"); s == nil || s.Check(t.Context()) != nil || !s.kept.Confirmed.After(before) {
					t.Fatal("the session was not renewed")
				}
				touch(t, s)
			}
			time.Sleep(50 * time.Minute)
			wantError(t, s.Check(t.Context()), true, "time limit")
		},
		"an hour without use": func(t *testing.T, w *world, _ *Session) {
			time.Sleep(time.Hour)
			if w.node("paris").Resume("secret") != nil {
				t.Error("an idle session was resumed")
			}
		},
		"while etcd is down, unless the user has changed": func(t *testing.T, w *world, s *Session) {
			w.down = errors.New("down")
			time.Sleep(2 * grantLife)
			if err := s.Check(t.Context()); err != nil || s.Delegation(act) != nil {
				t.Errorf("the session must go on without its expired grants: %v", err)
			}
			w.objects["otto"].Metadata.Revision++
			wantError(t, s.Check(t.Context()), false, "no member of etcd answers")
		},
		"until the server loses signIn": func(t *testing.T, w *world, s *Session) {
			w.objects["paris"].GetServer().SignIn = false
			wantError(t, s.Check(t.Context()), true, "does not let people sign in")
		},
		"until its end, also if a renewal follows": func(t *testing.T, w *world, s *Session) {
			s.End()
			time.Sleep(renewEvery)
			_ = s.Check(t.Context())
			if w.node("paris").Resume("secret") != nil {
				t.Error("an ended session was resumed")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				s := w.signIn()
				touch(t, s)
				story(t, w, s)
			})
		})
	}
}

// touch gives a session's file the time of the test's clock, which the kernel does not know.
func touch(t *testing.T, s *Session) {
	if err := os.Chtimes(s.file.path, time.Now(), time.Now()); err != nil {
		t.Fatal(err)
	}
}

func TestAVisitIsBoundToItsBrowserNodeAndTime(t *testing.T) {
	w := newWorld(t)
	paris := w.node("paris")
	v := NewVisit("corp")
	old := NewVisit("corp")
	old.Began -= int64(2 * VisitLife.Seconds())
	for _, c := range []struct {
		visit Visit
		state string
	}{{v, NewVisit("corp").derive("state", "paris")}, {v, v.derive("state", "oslo")}, {old, old.derive("state", "paris")}, {}} {
		_, err := paris.ByCode(t.Context(), "secret", c.visit, "", url.Values{"state": {c.state}})
		wantError(t, err, true, string(errStale))
	}
	_, err := paris.ask(t.Context(), &changev1.GrantRequest{SignIn: "corp", IdToken: "token", Seed: old.Seed, BeganUnix: old.Began})
	wantError(t, err, true, string(errStale))
}

func TestACodeGoesOnlyToTheProviderThatHasIssuedIt(t *testing.T) {
	w := newWorld(t)
	v := NewVisit("partner")
	w.objects["partner"] = &directory.Object{Metadata: &directoryv1.Metadata{Name: "partner", Guid: uuid.NewString()},
		Spec: &directoryv1.Object_SignIn{SignIn: &directoryv1.SignIn{Oidc: &directoryv1.OpenIDProvider{Issuer: "https://partner.test"}}}}
	_, err := w.node("paris").ByCode(t.Context(), "secret", v, "", url.Values{"state": {v.derive("state", "paris")}, "iss": {"https://corp.test"}})
	wantError(t, err, true, "another provider")
}

func TestWhichTriesCanCountAsWrongPasswords(t *testing.T) {
	w := newWorld(t)
	w.objects["otto"].Metadata.Name = "Desk"
	if _, err := w.node("paris").ByPassword(t.Context(), "secret", "DESK", password); err != nil {
		t.Error(err)
	}
	// Unicode folds the long s to an s, but the limit would count this spelling as another name.
	if _, err := w.node("paris").ByPassword(t.Context(), "secret", "de\u017fk", password); !errors.Is(err, ErrWrongPassword) || !ReachedMember(err) {
		t.Errorf("another name got %v", err)
	}
	w.down = errors.New("down")
	if _, err := w.node("paris").ByPassword(t.Context(), "secret", "desk", password); ReachedMember(err) {
		t.Errorf("%v counts as a try", err)
	}
}

func TestSigningInOutlastsOneHangingMember(t *testing.T) {
	w := newWorld(t)
	w.down = context.DeadlineExceeded
	paris := w.node("paris")
	call := paris.Call
	paris.Call = func(ctx context.Context, try func(context.Context, grpc.ClientConnInterface, func()) error) (bool, error) {
		defer func() { w.down = nil }()
		return call(ctx, try)
	}
	if _, err := paris.ByPassword(t.Context(), "secret", "otto", password); err != nil {
		t.Error(err)
	}
}
