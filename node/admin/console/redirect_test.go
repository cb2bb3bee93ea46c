package console

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestPlainHTTPLeadsToHTTPS(t *testing.T) {
	const own = "https://relay.example.com:9692"
	c := &Console{cfg: Config{Names: []string{"relay.example.com", "console.example.com"}}}
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "page") }))
	s.Listener = Limit(c.Redirecting(s.Listener, "relay.example.com:9692"))
	s.StartTLS()
	defer s.Close()
	for _, c := range [][3]string{
		{"GET /find?q=a+b", "console.example.com:8443", "https://console.example.com:8443/find?q=a+b"},
		{"GET /", "[2001:db8::1]:9692", "https://[2001:db8::1]:9692/"},
		{"POST /sign-in", "10.1.0.5:9692", "https://10.1.0.5:9692/sign-in"},
		{"GET /queues", "stranger.example:9692", own + "/queues"},
		{"GET http://stranger.example:80/", "localhost:9692", own + "/"},
		{"GET /", "localhost:1@stranger.example", own + "/"},
		{"GET /", "[::1%stranger.example]:9692", own + "/"},
		{"GET //stranger.example/%0d%0aSet-Cookie:a", "", own + "//stranger.example/%0D%0ASet-Cookie:a"},
		{"OPTIONS *", "", own + "/"},
		{"NONSENSE", "", own + "/"},
	} {
		conn, err := net.Dial("tcp", s.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: %s\r\n\r\n", c[0], c[1])
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil || resp.StatusCode != http.StatusSeeOther || resp.Header.Get("Location") != c[2] {
			t.Errorf("%q: %+v, %v", c, resp, err)
		}
		conn.Close()
	}
	resp, err := s.Client().Get(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); !strings.Contains(string(body), "page") {
		t.Errorf("HTTPS gives %q", body)
	}
}
