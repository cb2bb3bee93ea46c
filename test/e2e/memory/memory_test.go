//go:build integration

// Package memory proves that a node with the 1 GB of docs/sizing.md survives requests and messages that
// become far larger than they arrive, all at once, and still relays.
package memory

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/base64"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/requestlimit/limittest"
	"github.com/postroad/postroad/node/mail/tnef/tneftest"
	submissionv1 "github.com/postroad/postroad/proto/postroad/submission/v1"
	"github.com/postroad/postroad/test/e2e/harness"
)

var program = flag.String("program", "", "run this postroad as the node, in place of the one in bin")

const (
	gigabyte = 1_000_000_000
	within   = 3 * time.Minute
	shop     = "shop@example.com"
	password = "Correct-Horse-7"
)

const organization = `
{kind: Organization, name: example}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.com}]}}
---
{kind: RoutingGroup, name: office}
---
{kind: Server, name: relay, spec: {routingGroup: office, fqdn: relay.example.com}}
---
{kind: VirtualServer, name: relay, spec: {server: relay, relay: {networks: [127.0.0.1/32]}, authentication: {noBasic: true}}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: office, localBridgeheads: [relay], addressSpaces: ["SMTP:*"], smartHosts: ["%s"]}}
---
{kind: MessageFormat, name: all, spec: {domain: "*", unpackTnef: true}}
---
{kind: Recipient, name: ada, spec: {addresses: [ada@example.com, shop@example.com], mailbox: {homeServer: relay}}}
`

const entrances = `
{kind: VirtualServer, name: applications, spec: {server: relay, preset: submission, bindings: ["%s"], api: {bindings: ["%s"]}}}
---
{kind: VirtualServer, name: checked, spec: {server: relay, bindings: ["%s"], authentication: {noBasic: true}, checks: [%s]}}
---
{kind: Account, name: shop, spec: {password: ` + password + `, sendAs: [shop@example.com]}}
`

// Bound on forms, submissions, winmail.dat and checks at once: a node with 1 GB stays below three quarters of it, and
// relays.
func TestANodeWithOneGigabyteSurvives(t *testing.T) {
	outside := harness.StartOutside(t)
	c := harness.Up(t, fmt.Sprintf(organization, outside.Host), "--console", "relay")
	port := harness.Ports(t, 3)
	address := func(i int) string { return fmt.Sprint("127.0.0.1:", port+i) }
	api := address(1)
	checked := address(2)
	node := c.Node("relay")
	c.Apply(fmt.Sprintf(entrances, address(0), api, checked, bodyChecks(100))).OK(t)
	c.Kill("relay")
	pid := c.StartNodeWith(limited(t, cmp.Or(*program, harness.Binary(t, "postroad")), gigabyte), "relay")
	for _, address := range []string{node.SMTP, node.Console, api, checked} {
		harness.AwaitPort(t, address)
	}
	relays := func(id string) {
		t.Helper()
		harness.Must(t, harness.SendLetter(t, node.SMTP, shop, id, id, "pat@example.net"))
		outside.Wait("pat@example.net", id)
	}
	relays("before@id.test")

	var load sync.WaitGroup
	for range 40 {
		load.Go(func() { sendMultipart(t, node.Console) })
	}
	var submitted atomic.Int32
	conn, err := grpc.NewClient(api, grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})))
	harness.Must(t, err)
	defer conn.Close()
	largest := largestSubmission(t)
	for range 16 {
		load.Go(func() {
			ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte("shop:"+password)))
			err := limittest.Call(ctx, conn, submissionv1.SubmissionService_Send_FullMethodName, largest, grpc.UseCompressor(gzip.Name))
			if err == nil {
				submitted.Add(1)
			} else if status.Code(err) != codes.Unavailable {
				t.Errorf("a submission has failed for good: %v", err)
			}
		})
	}
	var domains []string
	for i := range 6 {
		domains = append(domains, fmt.Sprintf("kim@%d.example.net", i))
	}
	load.Go(func() {
		if err := harness.Send(t, node.SMTP, shop, richText(), domains...); err != nil {
			t.Errorf("the message with winmail.dat: %v", err)
		}
	})
	load.Go(func() {
		// A check that runs out of time may defer the message, but must not pass it.
		if err := harness.Send(t, checked, "eve@example.net", manyLines(), "ada@example.com"); err == nil {
			t.Error("the message whose last line is forbidden was accepted")
		}
	})
	defer load.Wait()
	relays("meanwhile@id.test")
	load.Wait()
	peak(t, pid)
	for _, to := range domains {
		harness.Eventually(t, within, func() error {
			peak(t, pid)
			return harness.Contains(strings.Join(outside.Mailbox(to), ""), "application/rtf")
		})
	}
	if submitted.Load() == 0 {
		t.Error("none of the largest submissions got through")
	}
	relays("after@id.test")

	// From 75% on, the node would slow mail down.
	most := peak(t, pid)
	t.Logf("the node had at most %d MB, and took %d of the submissions", most/1e6, submitted.Load())
	if most > gigabyte/4*3 {
		t.Error("that is more than three quarters of its memory")
	}
}

// sendMultipart is a stranger who sends 31 MiB to a page that needs no session.
func sendMultipart(t *testing.T, console string) {
	body := limittest.Bodies(31 << 20)[0]
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+console+"/oidc/start", io.MultiReader(body, strings.NewReader("\r\n--b--\r\n")))
	if err != nil {
		t.Error(err)
		return
	}
	req.Header.Set("Content-Type", body.Type)
	if resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req); err == nil { // the node may hang up first
		resp.Body.Close()
	}
}

// largestSubmission has almost 64 MiB, which gzip makes a thousand times smaller.
func largestSubmission(t *testing.T) []byte {
	wire, err := proto.Marshal(&submissionv1.SendRequest{From: shop, To: []string{"ada@example.com"},
		Attachments: []*submissionv1.Attachment{{Filename: "zeros", Content: make([]byte, 64<<20-1<<10)}}})
	harness.Must(t, err)
	return wire
}

// richText is a message of 5.6 MB whose winmail.dat holds 31 MiB of compressed rich text.
func richText() string {
	const preset, window, groups = 207, 4096, 240_000 // each group is a control octet, and eight references to 17 octets
	packed := bytes.Repeat([]byte{0xff, 0, 15, 0, 15, 0, 15, 0, 15, 0, 15, 0, 15, 0, 15, 0, 15}, groups)
	size := groups * 8 * 17
	for i := range groups * 8 { // a reference to the place of writing would mark the end
		if (preset+17*i)%window == 0 {
			packed[i/8*17+1+i%8*2] = 1
		}
	}
	end := (preset + size) % window
	packed = append(packed, 1, byte(end>>4), byte(end<<4))
	sum := ^crc32.Update(^uint32(0), crc32.IEEETable, packed)
	rtf := slices.Concat(tneftest.Words(uint32(len(packed)+12), uint32(size)), []byte("LZFu"), tneftest.Words(sum), packed)
	var text strings.Builder
	text.WriteString("From: " + shop + "\r\nSubject: rich\r\nMIME-Version: 1.0\r\nContent-Type: application/ms-tnef; name=winmail.dat\r\nContent-Transfer-Encoding: base64\r\n\r\n")
	for line := range slices.Chunk(tneftest.Stream("IPM.Note", tneftest.Properties(tneftest.Value(0x10090102, rtf))), 57) {
		text.WriteString(base64.StdEncoding.EncodeToString(line) + "\r\n")
	}
	return text.String()
}

// bodyChecks are expressions for body lines, of which only the last matches a line of manyLines.
func bodyChecks(n int) string {
	var checks []string
	for i := range n {
		checks = append(checks, fmt.Sprintf(`{stage: end, match: 'body-line =~ "[a-z]+ .*[0-9]x%d$"', action: REJECT Not wanted}`, i))
	}
	return strings.Join(checks, ", ")
}

// manyLines is a message of 6.5 MB in parts so short that checks see all their lines.
func manyLines() string {
	part := "--b\r\n\r\n" + strings.Repeat("the quick brown fox jumps over the lazy dog and runs into the wood\r\n", 735)
	return "From: eve@example.net\r\nSubject: lines\r\nMIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n" +
		strings.Repeat(part, 130) + "--b\r\n\r\nthe last 0x99\r\n--b--\r\n"
}
