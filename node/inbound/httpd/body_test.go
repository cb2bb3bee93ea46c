package httpd

import (
	"bytes"
	"context"
	"encoding/base64"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/internal/requestlimit/limittest"
	"github.com/postroad/postroad/node/mail/draft"
	submissionv1 "github.com/postroad/postroad/proto/postroad/submission/v1"
)

func as(ctx context.Context, account string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(account+":secret")))
}

// useUpMemory leaves clients that have signed in no memory until the function that it returns is called.
func (r *rig) useUpMemory() (release func()) {
	var claims []*budget.Claim
	for size := int64(1 << 30); size > 0; {
		claim := r.memory.Open(budget.SignedIn, "")
		claims = append(claims, claim)
		if claim.Grow(size) != nil {
			size /= 2
		}
	}
	return func() {
		for _, claim := range claims {
			claim.Release()
		}
	}
}

// Bound on the body of a request to the submission API: it is read only after the sign-in, into a file. 64 MiB after
// decompression, which is also the sum for an account. Beyond the bound, the answer is 413 or 503.
func TestNoRouteReadsTheBodyOfAStranger(t *testing.T) {
	routes := New(nil, nil, nil, nil, nil, "").routes(Binding{})
	for _, route := range limittest.Routes(t, routes) {
		for _, body := range limittest.Bodies(31 << 20) {
			req := httptest.NewRequest(route.Method, route.Path, body)
			req.Header.Set("Content-Type", body.Type)
			routes.ServeHTTP(httptest.NewRecorder(), req)
			if body.Taken > 0 {
				t.Errorf("%v has read %d octets of %s", route, body.Taken, body.Type)
			}
		}
	}
}

// Bound on what a submission becomes: 20,000 values. It claims four times its size and 1 KiB for each value, until the
// message is composed in a file. Beyond the bound, the answer is 413 or 503.
//
// Bound on other gRPC calls of the submission API: 256 KiB, before and after decompression. Beyond the bound, the call
// fails.
func TestNoRouteOrMethodTakesMemoryWithoutAClaim(t *testing.T) {
	const size, most = 24 << 20, 20 << 20 // the client and the transport allocate too
	withRig(t, func(t *testing.T, r *rig) {
		// A claim for the compressed size would still fit.
		little, _ := r.memory.Take(t.Context(), budget.SignedIn, "", 1<<20)
		defer r.useUpMemory()()
		little.Release()
		for _, route := range limittest.Routes(t, r.routes(Binding{})) {
			for _, body := range limittest.Bodies(size) {
				req, _ := http.NewRequest(route.Method, "https://x.test"+route.Path, body)
				req.SetBasicAuth("ada", "secret")
				req.Header.Set("Content-Type", body.Type)
				taken := limittest.Allocated(func() {
					resp, err := r.client.Do(req)
					if err != nil {
						t.Fatal(err)
					}
					resp.Body.Close()
				})
				if taken > most {
					t.Errorf("%v took %d MiB for %s", route, taken>>20, body.Type)
				}
			}
		}
		conn := r.dialGRPC()
		defer conn.Close()
		for _, method := range limittest.Methods(newGRPCServer(0).GetServiceInfo()) {
			var err error
			wire := limittest.Heavy(t, method, size)
			taken := limittest.Allocated(func() { err = limittest.Call(as(t.Context(), "ada"), conn, method, wire, grpc.UseCompressor("gzip")) })
			if code := status.Code(err); taken > most || code != codes.Unavailable && code != codes.ResourceExhausted {
				t.Errorf("%s took %d MiB, and ended with %v", method, taken>>20, err)
			}
		}
	})
}

func TestCompressedRequestsCountAsWhatTheyBecome(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		conn := r.dialGRPC()
		defer conn.Close()
		send := func(account string, size int) error {
			req := &submissionv1.SendRequest{From: "a@x.test", To: []string{"b@x.test"}, Raw: bytes.Repeat([]byte("A: b\r\n\r\n"), size/8)}
			_, err := submissionv1.NewSubmissionServiceClient(conn).Send(as(t.Context(), account), req, grpc.UseCompressor("gzip"))
			return err
		}
		r.gate = make(chan struct{})
		largest := make(chan error)
		go func() { largest <- send("ada", maxBody-1<<10) }()
		synctest.Wait()
		r.wantAccepted(1)
		if err := send("ada", 2*smallBody); status.Code(err) != codes.Unavailable {
			t.Errorf("a request beyond the account's share ended with %v", err)
		}
		// The first request waits for its filters, and has given its memory back.
		if whole := r.memory.Open(budget.SignedIn, ""); whole.Grow(1<<30) != nil {
			t.Error("a request holds memory while its message is stored")
		}
		close(r.gate)
		if err := <-largest; err != nil {
			t.Errorf("the largest request: %v", err)
		}
	})
}

func TestARequestWaitsForMemoryAndASlowClientHoldsNone(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		stalled, feed := io.Pipe()
		answers := make(chan string)
		go func() { answers <- r.ask("bob", "", "", stalled) }()
		if _, err := io.CopyN(feed, blanks{}, 20<<20); err != nil {
			t.Fatal(err)
		}
		large := func() io.Reader {
			return io.MultiReader(io.LimitReader(blanks{}, 20<<20), strings.NewReader(`{"from":"a@x.test","to":["b@x.test"]}`))
		}
		r.want(r.ask("ada", "", "", large()), "202 ")
		feed.Close()
		r.want(<-answers, "400 ")

		release := r.useUpMemory()
		r.want(r.post("ada", "", "b@x.test"), "503 ", "no memory", `"temporary":true`)
		go func() { answers <- r.post("ada", "", "b@x.test") }()
		synctest.Wait()
		release()
		r.want(<-answers, "202 ")
	})
}

func TestEncodingTakesNoMemory(t *testing.T) {
	const size = 4 << 20
	req := &submissionv1.SendRequest{From: "a@x.test", To: []string{"b@x.test"}, Text: strings.Repeat("é", size/2), Attachments: []*submissionv1.Attachment{
		{Content: make([]byte, size)}, {ContentType: "message/rfc822", Content: bytes.Repeat([]byte("\n"), size)},
	}}
	var written int64
	taken := limittest.Allocated(func() {
		m, err := compose(req, time.Time{})
		if err == nil {
			written, err = m.writeTo(io.Discard)
		}
		if err != nil {
			t.Fatal(err)
		}
	})
	// The text is copied once on its way to the encoder.
	if written < 6*size || taken > 2*size {
		t.Errorf("a message of %d MiB took %d MiB", written>>20, taken>>20)
	}
}

func TestLargestRequestsThatOverlapDoNotAllRefuseEachOther(t *testing.T) {
	const compressed = 61 << 10
	shared := &underWay{byAccount: map[string]int64{}}
	bodies := make([]*body, 16)
	for i := range bodies {
		bodies[i] = &body{content: draft.NewBody(t.TempDir()), underWay: shared, account: "ada"}
		if f := bodies[i].count(compressed); f != nil {
			t.Fatal(f)
		}
	}
	admitted := 0
	for _, b := range bodies { // each is inflated before the answer to another has been written
		if b.count(maxBody-compressed) == nil {
			admitted++
		}
	}
	for _, b := range bodies {
		b.release()
	}
	if admitted != 1 || shared.all != 0 || len(shared.byAccount) != 0 {
		t.Errorf("%d requests were admitted, and %d octets still count for %v", admitted, shared.all, shared.byAccount)
	}
}

func TestAnOrdinaryRequestWaitsForAllTheMemoryThatItNeeds(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		const request = `{"from":"a@x.test","to":["b@x.test"]}`
		forBody := r.memory.Open(budget.SignedIn, "")
		if err := forBody.Grow(int64(bodyGrowth * len(request))); err != nil {
			t.Fatal(err)
		}
		release := r.useUpMemory()
		forBody.Release()
		answer := make(chan string)
		go func() { answer <- r.ask("ada", "", "", strings.NewReader(request)) }()
		synctest.Wait()
		release()
		r.want(<-answer, "202 ")
	})
}
