package node

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/internal/requestlimit/limittest"
	"github.com/postroad/postroad/node/authority/trust"
)

// Bound on requests for metrics and health: no body, and 8 scrapes at once. Beyond the bound, the answer is 503.
func TestNoRouteOfTheMetricsPortReadsALargeBody(t *testing.T) {
	o := &observatory{node: &Node{cfg: Config{Pprof: true}}, registry: prometheus.NewRegistry()}
	ended, end := context.WithCancel(t.Context()) // a profile would take its time
	end()
	for _, route := range limittest.Routes(t, o.routes()) {
		for _, body := range limittest.Bodies(40 << 20) {
			req := httptest.NewRequestWithContext(ended, route.Method, route.Path, body)
			req.Header.Set("Content-Type", body.Type)
			o.handler().ServeHTTP(httptest.NewRecorder(), req)
			if body.Taken > 1 {
				t.Errorf("%v has read %d octets of %s", route, body.Taken, body.Type)
			}
		}
	}
}

// Every method that the program knows is called on both gRPC ports of a node whose budget is used up.
// A port either has no such method, or refuses the request before it is inflated and decoded.
//
// Bound on a message of the admin API, of gossip or of second copies, inflated and decoded: it claims twice its decoded
// size, which is at most a quarter of the memory. The messages of a stream of the admin API add up. Beyond the bound, the
// answer is UNAVAILABLE or RESOURCE_EXHAUSTED.
func TestEveryMethodClaimsItsMemory(t *testing.T) {
	c := startCluster(t)
	names := c.names()
	asked, other := c.members[names[0]], c.members[names[1]]
	for size := int64(1 << 40); size > 0; {
		if asked.node.memory.Open(budget.SignedIn, "").Grow(size) != nil {
			size /= 2
		}
	}
	for _, port := range []struct {
		address     string
		caller      trust.Files
		size, least int
	}{
		{asked.cfg.Admin, c.issue(trust.Name{Organization: "example", Role: trust.RoleAdmin, Name: "ada"}), 400 << 10, 80},
		{asked.cfg.Gossip, other.cfg.TLS, 5 << 20, 3},
	} {
		id, err := trust.Load(port.caller)
		if err != nil {
			t.Fatal(err)
		}
		conn, err := grpc.NewClient(port.address, grpc.WithTransportCredentials(credentials.NewTLS(id.ClientTLS(names[0]))))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		served := 0
		for _, method := range knownMethods() {
			if status.Code(limittest.Call(t.Context(), conn, method, []byte{0xff})) == codes.Unimplemented {
				continue
			}
			served++
			call := func() error {
				return limittest.Call(t.Context(), conn, method, limittest.Heavy(t, method, port.size), grpc.UseCompressor("gzip"))
			}
			err := call()
			// The test borrows the certificate of a running node, whose own stream of second copies may replace this one.
			for tries := 0; tries < 20 && strings.Contains(status.Convert(err).Message(), "a newer stream has taken its place"); tries++ {
				err = call()
			}
			if !strings.Contains(status.Convert(err).Message(), budget.ErrBusy.Error()) {
				t.Errorf("%s at %s ended with %v", method, port.address, err)
			}
		}
		if served < port.least {
			t.Errorf("%s serves only %d methods", port.address, served)
		}
	}
}

func knownMethods() (names []string) {
	for file := range protoregistry.GlobalFiles.RangeFiles {
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			for k := range service.Methods().Len() {
				names = append(names, "/"+string(service.FullName())+"/"+string(service.Methods().Get(k).Name()))
			}
		}
	}
	return names
}
