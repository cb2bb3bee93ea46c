package httppost

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/store/secretfile"
)

const secretPath = "/services/hush-path?sig=hush%2Fquery"

func send(t *testing.T, c *Client, base string) *Error {
	t.Helper()
	to, ok := ParseURL(strings.Replace(base, "://", "://ada:hush-password@", 1) + secretPath)
	if !ok {
		t.Fatal("the URL is refused")
	}
	defer c.Close()
	err := c.Post(t.Context(), to, http.Header{"X-Title": {"hello"}}, []byte("body"))
	e, ok := errors.AsType[*Error](err)
	if err != nil && (!ok || strings.Contains(e.Text+e.Cure, "hush") || len(e.Text) > 300) {
		t.Fatalf("the error is of another type, too long, or has a secret: %#v", err)
	}
	return e
}

// Bound on the answers to webhooks and channels: 64 KiB of header, and the first 16 KiB of the body. Beyond the bound, the
// rest of the body is not read.
func TestAnswers(t *testing.T) {
	for name, c := range map[string]struct {
		status           int
		header, value    string
		body, want, cure string
		pause            time.Duration
	}{
		"accepted":       {status: 202},
		"withdrawn":      {status: 404, body: "no_service\r\n\x1b[0m", want: "404 Not Found: no_service [0m", cure: "withdrawn"},
		"echo":           {status: 400, body: secretPath + " hush/query hush-password", want: "400 Bad Request: /*/*?sig=*"},
		"echo of Basic":  {status: 401, body: "not Basic YWRhOmh1c2gtcGFzc3dvcmQ=", want: "not Basic *"},
		"long":           {status: 500, body: strings.Repeat("é", 1<<20), want: "éé..."},
		"redirect":       {status: 307, header: "Location", value: "/elsewhere", want: "307", cure: "not followed"},
		"pause":          {status: 429, header: "Retry-After", value: "30", want: "429", pause: 30 * time.Second},
		"endless pause":  {status: 503, header: "Retry-After", value: "Fri, 31 Dec 9999 23:59:59 GMT", want: "503", pause: time.Hour},
		"negative pause": {status: 503, header: "Retry-After", value: "-5", want: "503"},
	} {
		t.Run(name, func(t *testing.T) {
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				if _, password, _ := r.BasicAuth(); r.RequestURI != secretPath || password != "hush-password" || string(body)+r.Header.Get("X-Title") != "bodyhello" {
					t.Errorf("got %s %v %q", r.RequestURI, r.Header, body)
				}
				if c.header != "" {
					w.Header().Set(c.header, c.value)
				}
				w.WriteHeader(c.status)
				fmt.Fprint(w, c.body)
			}))
			defer s.Close()
			e := send(t, NewClient(), s.URL)
			if (e == nil) != (c.want == "") ||
				e != nil && (!strings.Contains(e.Text, c.want) || !strings.Contains(e.Cure, c.cure) || e.Status != c.status || e.RetryAfter != c.pause) {
				t.Errorf("got %#v", e)
			}
		})
	}
}

func TestUnknownAuthority(t *testing.T) {
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	defer s.Close()
	if e := send(t, NewClient(), s.URL); e == nil || e.Status != 0 || !strings.Contains(e.Cure, "trusted certificates") {
		t.Errorf("got %#v", e)
	}
}

func TestProxyRefuses(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusProxyAuthRequired) }))
	defer proxy.Close()
	c := NewClient()
	c.transport.Proxy = http.ProxyURL(&url.URL{Scheme: "http", Host: proxy.Listener.Addr().String(), User: url.UserPassword("relay", "hush")})
	if e := send(t, c, "https://chat.test"); e == nil || !strings.Contains(e.Text, "answers 407") || !strings.Contains(e.Cure, "allow chat.test") {
		t.Errorf("got %#v", e)
	}
}

func TestSilentReceiver(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	}))
	defer s.Close()
	to, _ := ParseURL(s.URL + secretPath)
	if err := NewClient().Post(ctx, to, nil, nil); err == nil || !strings.Contains(err.Error(), "no answer came") || strings.Contains(err.Error(), "hush") {
		t.Errorf("got %v", err)
	}
}

func TestFiles(t *testing.T) {
	folder := t.TempDir()
	for text, want := range map[string]string{
		"https://a.test/hush":                "",
		"\ufeff https://a.test/hush\r\n\r\n": "",
		"":                                   "is empty",
		"https://a.test/hush\nhttps://b.test/hush\n":   "exactly one line",
		`"https://a.test/hush"`:                        "holds no URL",
		"https://a.test/%hush":                         "holds no URL",
		"file:///hush":                                 "holds no URL",
		strings.Repeat("hush", secretfile.MaxSize/4+1): "larger than 4 MiB",
	} {
		file := filepath.Join(folder, "url")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		u, err := ReadURL(file)
		if got := fmt.Sprint(err); want == "" && (err != nil || u.String() != "https://a.test/hush") || !strings.Contains(got, want) || strings.Contains(got, "hush") {
			t.Errorf("%.40q: %v, %v; want %q", text, u, err, want)
		}
	}
	pipe := filepath.Join(folder, "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{pipe: "is a pipe", folder: "is a folder", pipe + "s": "does not exist"} {
		if _, err := ReadURL(file); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", file, err, want)
		}
	}
}

func TestAURLInPlaceOfItsFile(t *testing.T) {
	if _, err := ReadURL("https://hooks.example.test" + secretPath); err == nil || strings.Contains(err.Error(), "hush") {
		t.Error(err)
	}
}
