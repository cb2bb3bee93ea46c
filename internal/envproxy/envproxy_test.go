package envproxy

import (
	"fmt"
	"net/http/httptest"
	"testing"
)

func setOnly(t *testing.T, name, value string) {
	for _, other := range []string{"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy", "NO_PROXY"} {
		t.Setenv(other, "")
	}
	t.Setenv("no_proxy", ".inside.test")
	t.Setenv(name, value)
}

func chosen(to string) string { return fmt.Sprint(For(httptest.NewRequest("GET", to, nil))) }

func TestValidValues(t *testing.T) {
	for value, want := range map[string]string{
		"":                              "<nil>",
		" ":                             "<nil>",
		"proxy.test:3128":               "http://proxy.test:3128",
		"u:p@proxy.test:3128":           "http://u:p@proxy.test:3128",
		"https://proxy.test/":           "https://proxy.test/",
		"socks5://[2001:db8::1]:1080":   "socks5://[2001:db8::1]:1080",
		"http://u:P@ss@proxy.test":      "http://u:P%40ss@proxy.test",
		"http://u:%25%23%2F@proxy.test": "http://u:%25%23%2F@proxy.test",
	} {
		setOnly(t, "HTTPS_PROXY", value)
		if got := chosen("https://a.test"); got != want+" <nil>" || Check() != nil {
			t.Errorf("%q gives %s and %v, want %s", value, got, Check(), want)
		}
	}
}

func TestInvalidValuesFailOnlyRequestsThatNeedTheProxy(t *testing.T) {
	for name, scheme := range map[string]string{"HTTPS_PROXY": "https", "https_proxy": "https", "HTTP_PROXY": "http"} {
		for _, password := range []string{"100%", "P@Winter2026#x", "P@Winter/x", "P@Winter?x", "2026#x", "a#b", "/x", "a b", "a://b"} {
			for _, prefix := range []string{"", "http://"} {
				setOnly(t, name, prefix+"relay:"+password+"@proxy.test:3128")
				if got := chosen(scheme + "://a.test"); got != "<nil> "+name+" is not a valid proxy URL" || Check() == nil {
					t.Errorf("%s with %q gives %s and %v", name, password, got, Check())
				}
				for _, host := range []string{"a.inside.test", "localhost"} {
					if got := chosen(scheme + "://" + host); got != "<nil> <nil>" {
						t.Errorf("%s with %q gives %s for %s", name, password, got, host)
					}
				}
			}
		}
	}
}
