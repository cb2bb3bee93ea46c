//go:build integration

// Package applications sends mail by HTTP and gRPC with curl and grpcurl, in a strict organisation of
// two nodes. kin-openapi checks each request and each answer against the file that the node serves.
package applications

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-smtp"
	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/getkin/kin-openapi/routers/legacy"

	"github.com/postroad/postroad/test/e2e/harness"
)

// Mail enters at the node mail, and leaves at the node edge.
const organization = `
{kind: Organization, name: example, spec: {secondCopy: {mode: off}}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.com}]}}
---
{kind: RoutingGroup, name: office}
---
{kind: Server, name: mail, spec: {routingGroup: office, fqdn: mail.example.com}}
---
{kind: Server, name: edge, spec: {routingGroup: office, fqdn: edge.example.com}}
---
{kind: VirtualServer, name: mail, spec: {server: mail, authentication: {noBasic: true}, outbound: {dnsServers: ["%[1]s"]}}}
---
{kind: VirtualServer, name: edge, spec: {server: edge, outbound: {dnsServers: ["%[1]s"]}}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: office, localBridgeheads: [edge], addressSpaces: ["SMTP:*"], smartHosts: ["%[2]s"]}}
---
{kind: Recipient, name: ada, spec: {addresses: [ada@example.com, info@example.com, shop@example.com], mailbox: {homeServer: edge}}}
`

const (
	password = "Correct-Horse-7"
	shop     = "shop@example.com"
	pat      = "pat@example.net"
	within   = time.Minute
)

func TestMain(m *testing.M) {
	openapi3filter.RegisterBodyDecoder("message/rfc822", openapi3filter.FileBodyDecoder)
	harness.Isolate(m, harness.LocalResolver)
}

type site struct {
	*harness.Cluster
	t         *testing.T
	dns       *harness.DNS
	outside   *harness.Outside
	ca        string
	smtp, api string // "host:port"
	router    routers.Router
}

func start(t *testing.T, flags ...string) *site {
	s := &site{t: t, dns: harness.StartDNS(t, "")}
	s.outside = harness.StartRefusingOutside(t, func(to string) error {
		if strings.HasPrefix(to, "nobody@") {
			return &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}, Message: "No such user"}
		}
		if strings.HasPrefix(to, "later@") {
			return &smtp.SMTPError{Code: 452, EnhancedCode: smtp.EnhancedCode{4, 2, 2}, Message: "Over quota"}
		}
		return nil
	})
	s.Cluster = harness.Up(t, fmt.Sprintf(organization, s.dns.Address, s.outside.Host), flags...)
	port := harness.Ports(t, 2)
	s.ca = s.Endpoints().Admin.CA
	s.smtp = fmt.Sprint("127.0.0.1:", port)
	s.api = fmt.Sprint("127.0.0.1:", port+1)
	return s
}

// in returns the site for a subtest.
func (s site) in(t *testing.T) *site {
	s.t, s.Cluster = t, s.For(t)
	return &s
}

func (s *site) tls() *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(harness.ReadFile(s.t, s.ca)))
	return &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"}
}

// awaitAPI waits for the port, and reads the OpenAPI file from it.
func (s *site) awaitAPI() {
	var served harness.Result
	harness.Eventually(s.t, within, func() error {
		served = harness.Command(s.t, "", "curl", "-sSf", "--cacert", s.ca, "https://"+s.api+"/v1/openapi.yaml")
		return served.Err()
	})
	doc, err := openapi3.NewLoader().LoadFromData([]byte(served.Stdout))
	harness.Must(s.t, err)
	doc.Servers = nil // the router cannot match a relative server
	// A field that the file does not describe would pass unnoticed.
	for _, schema := range doc.Components.Schemas {
		if schema.Value.AdditionalProperties.Schema == nil {
			schema.Value.AdditionalProperties.Has = new(false)
		}
	}
	s.router, err = legacy.NewRouter(doc) // It validates the file.
	harness.Must(s.t, err)
}

// answer has the fields of all answers.
type answer struct {
	Code                           int
	Text                           string
	ID, Reason, SMTPReply, Message string
	Repeated, Temporary            bool
}

var statusLine = regexp.MustCompile(`^HTTP/2 `)

// curl makes a request, which is a GET if it has no body. A login without a colon is a bearer token.
// The headers alternate names and values.
func (s *site) curl(login, path, body string, headers ...string) answer {
	s.t.Helper()
	req, err := http.NewRequest(http.MethodGet, "https://"+s.api+path, strings.NewReader(body))
	harness.Must(s.t, err)
	args := []string{"-sSi", "--cacert", s.ca, req.URL.String()}
	if strings.Contains(login, ":") {
		args = append(args, "-u", login)
	} else {
		args = append(args, "--oauth2-bearer", login)
	}
	if body != "" {
		kind := "message/rfc822"
		if body[0] == '{' {
			kind = "application/json"
		}
		req.Method = http.MethodPost
		args = append(args, "--data-binary", "@-")
		headers = append(headers, "Content-Type", kind)
	}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
		args = append(args, "-H", headers[i]+": "+headers[i+1])
	}
	printed := harness.Command(s.t, body, "curl", args...).OK(s.t).Stdout
	resp, err := http.ReadResponse(bufio.NewReader(strings.NewReader(statusLine.ReplaceAllString(printed, "HTTP/2.0 "))), req)
	harness.Must(s.t, err)
	_, text, _ := strings.Cut(printed, "\r\n\r\n")
	a := answer{Code: resp.StatusCode, Text: text}
	harness.Must(s.t, json.Unmarshal([]byte(text), &a))
	s.validate(req, resp)
	return a
}

func (s *site) validate(req *http.Request, resp *http.Response) {
	s.t.Helper()
	route, params, err := s.router.FindRoute(req)
	harness.Must(s.t, err)
	options := &openapi3filter.Options{IncludeResponseStatus: true, AuthenticationFunc: openapi3filter.NoopAuthenticationFunc, SkipSettingDefaults: true}
	in := &openapi3filter.RequestValidationInput{Request: req, PathParams: params, Route: route, Options: options}
	harness.Must(s.t, openapi3filter.ValidateRequest(s.t.Context(), in))
	harness.Must(s.t, openapi3filter.ValidateResponse(s.t.Context(), &openapi3filter.ResponseValidationInput{
		RequestValidationInput: in, Status: resp.StatusCode, Header: resp.Header, Body: resp.Body, Options: options,
	}))
}

// send posts a message that must be accepted.
func (s *site) send(body string, headers ...string) answer {
	s.t.Helper()
	a := s.curl("shop:"+password, "/v1/messages", body, headers...)
	if a.Code != http.StatusAccepted {
		s.t.Fatalf("the answer is %d %s", a.Code, a.Text)
	}
	return a
}

func (s *site) state(id string) func() string {
	return func() string { return s.curl("shop:"+password, "/v1/messages/"+id, "").Text }
}
