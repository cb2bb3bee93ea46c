package container

import "testing"

func TestNamespaceOf(t *testing.T) {
	for conf, want := range map[string]string{
		"search mail.svc.cluster.local svc.cluster.local cluster.local\nnameserver 10.96.0.10\n": "mail",
		"search a.b.svc.example svc.cluster.local\n":                                             "",
		"": "",
	} {
		if got := namespaceOf(conf); got != want {
			t.Errorf("%q: got %q, want %q", conf, got, want)
		}
	}
}
