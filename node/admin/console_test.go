package admin

import (
	"maps"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/authority/trust"
	consolev1 "github.com/postroad/postroad/proto/postroad/console/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// fakeConsole receives the people for whom links are made.
type fakeConsole chan Person

func (c fakeConsole) Link(p Person) (*consolev1.CreateLinkResponse, error) {
	c <- p
	return &consolev1.CreateLinkResponse{}, nil
}

func startWithConsole(w *world, log *zap.Logger) (*running, *trust.Identity, fakeConsole) {
	people := make(fakeConsole, 1)
	self := w.identity(trust.RoleServer, "paris")
	return w.start(&fakeNode{name: "paris"}, func(c *Config) {
		c.Console = people
		c.Certificate = self.Certificate
		c.Logger = log
	}), self, people
}

func TestConsoleCallsAsThePerson(t *testing.T) {
	w := newWorld(t)
	core, logged := observer.New(zap.InfoLevel)
	r, self, people := startWithConsole(w, zap.New(core))
	for _, role := range []trust.Role{"", trust.RoleViewer, trust.RoleOperator, trust.RoleAdmin} {
		var by *trust.Identity
		if role != "" {
			by = w.identity(role, "ada")
		}
		if _, err := client.ConsoleLink(t.Context(), w.local(r), by, time.Now()); err != nil {
			t.Fatal(err)
		}
		p := <-people
		conn, err := r.ConnectAs(p)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_, err = nodev1.NewNodeServiceClient(conn).Status(t.Context(), &nodev1.StatusRequest{})
		requireCode(t, err, codes.OK)
		_, err = directoryv1.NewDirectoryServiceClient(conn).Apply(t.Context(), &directoryv1.ApplyRequest{})
		if role != trust.RoleAdmin {
			requireCode(t, err, codes.PermissionDenied)
		} else if logged.FilterMessage("admin_change").FilterField(zap.String("who", "ada")).Len() != 1 {
			t.Errorf("the log does not name ada: %v", logged.All())
		}

		for method, signed := range p.Delegations {
			if rights, _ := trust.RightsOf(method); !rights.Allows(role) || rights.ReadsKeys ||
				rights.ReadsMail && method != queuev1.QueueService_Preview_FullMethodName {
				t.Errorf("%s has signed %s", role, method)
			}
			if _, _, err := self.Delegated(signed, leaf(t, self), time.Now().Add(client.ConsoleSessionLife+time.Hour)); err == nil {
				t.Errorf("the signature for %s outlasts the session", method)
			}
		}
		act := p.Delegations[queuev1.QueueService_Act_FullMethodName]
		if _, _, err := self.Delegated(act, leaf(t, self), time.Now().Add(client.ConsoleSessionLife)); (err == nil) != role.Includes(trust.RoleOperator) {
			t.Errorf("%s's signature for Act at the end of the session: %v", role, err)
		}
	}
}

func TestWhoGetsNoConsoleLink(t *testing.T) {
	w := newWorld(t)
	r, self, _ := startWithConsole(w, zap.NewNop())
	ada := w.identity(trust.RoleAdmin, "ada")
	stranger := newWorld(t).identity(trust.RoleAdmin, "ada")
	const create = consolev1.ConsoleService_CreateLink_FullMethodName
	ask := func(conn grpc.ClientConnInterface, by *trust.Identity, node trust.Name, method string, more map[string][]byte) error {
		proof, err := by.Delegate(node, method, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		req := &consolev1.CreateLinkRequest{Delegations: map[string][]byte{create: proof}}
		maps.Copy(req.Delegations, more)
		_, err = consolev1.NewConsoleServiceClient(conn).CreateLink(t.Context(), req)
		return err
	}
	berlin := trust.Name{Organization: "example", Role: trust.RoleServer, Name: "berlin"}
	requireCode(t, ask(w.local(r), stranger, self.Name, create, nil), codes.PermissionDenied)
	requireCode(t, ask(w.local(r), self, self.Name, create, nil), codes.PermissionDenied)
	requireCode(t, ask(w.local(r), ada, berlin, create, nil), codes.PermissionDenied)
	requireCode(t, ask(w.local(r), ada, self.Name, queuev1.QueueService_Act_FullMethodName, nil), codes.PermissionDenied)
	requireCode(t, ask(w.remote(r, trust.RoleServer, "berlin"), ada, self.Name, create, nil), codes.PermissionDenied)
	requireCode(t, ask(w.local(r), ada, self.Name, create, map[string][]byte{"x": make([]byte, maxLinkRequest)}), codes.InvalidArgument)
	requireCode(t, ask(w.local(w.start(&fakeNode{name: "berlin"})), ada, berlin, create, nil), codes.FailedPrecondition)
}
