package admin

import (
	"path/filepath"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/requestlimit/limittest"
)

// Bound on the socket of a withdrawn node: 64 KiB for a request. Beyond the bound, the call fails.
func TestNoMethodOfAWithdrawnNodeTakesALargeRequest(t *testing.T) {
	w := newWorld(t)
	socket := filepath.Join(w.dir, "withdrawn.sock")
	l, err := listenSocket(socket)
	if err != nil {
		t.Fatal(err)
	}
	g := withdrawnServer("it is withdrawn", nil)
	go g.Serve(l)
	defer g.Stop()
	conn := w.dial("unix:"+socket, insecure.NewCredentials())
	for _, method := range limittest.Methods(g.GetServiceInfo()) {
		err := limittest.Call(t.Context(), conn, method, limittest.Heavy(t, method, 2*maxQuestion), grpc.UseCompressor(gzip.Name))
		if status.Code(err) != codes.ResourceExhausted {
			t.Errorf("%s ended with %v", method, err)
		}
	}
	if err := limittest.Call(t.Context(), conn, "/another.Service/Method", make([]byte, 1<<20)); status.Code(err) == codes.OK {
		t.Error("another method was served")
	}
}
