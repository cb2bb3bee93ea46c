package trust

import (
	"crypto/x509"
	"encoding/json"
	"strings"
	"testing"
	"time"
)

// A node may write into the directory what an administrator has asked of it a moment ago,
// and nothing that it made up, kept or got from elsewhere.
func TestMayWriteDirectory(t *testing.T) {
	const apply = "/postroad.directory.v1.DirectoryService/Apply"
	a, dir := authority(t, "example")
	ada := issue(t, a, dir, Name{"example", RoleAdmin, "ada"})
	paris := issue(t, a, dir, Name{"example", RoleServer, "paris"})
	oslo := issue(t, a, dir, Name{"example", RoleServer, "oslo"})
	b, dirB := authority(t, "example")
	impostor := issue(t, b, dirB, Name{"example", RoleAdmin, "ada"})
	leaf := func(id *Identity) *x509.Certificate { return id.now.Load().cert.Leaf }
	now := time.Now()
	permit := func(by *Identity, to *Identity, method string, at time.Time) string {
		t.Helper()
		b, err := by.Delegate(to.Name, method, at)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	good := permit(ada, paris, apply, now)
	// The same order, with the certificate of the administrator and a signature of the node.
	var forged delegation
	if err := json.Unmarshal([]byte(permit(paris, paris, apply, now)), &forged); err != nil {
		t.Fatal(err)
	}
	forged.Certificate = leaf(ada).Raw
	forgery, err := json.Marshal(forged)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		given []string
		want  string // part of the error
	}{
		"an administrator's order": {[]string{good}, ""},
		"none":                     {nil, "no administrator has signed"},
		"for another node":         {[]string{permit(ada, oslo, apply, now)}, "is for postroad://example/server/oslo"},
		"for something else":       {[]string{permit(ada, paris, "/postroad.directory.v1.DirectoryService/Get", now)}, "does not change the directory"},
		"an old one":               {[]string{permit(ada, paris, apply, now.Add(-delegationLife-time.Second))}, "ended at"},
		"its own":                  {[]string{permit(paris, paris, apply, now)}, "is no administrator"},
		"forged":                   {[]string{string(forgery)}, "has not signed it"},
		"of another authority":     {[]string{permit(impostor, paris, apply, now)}, "not signed by the cluster CA"},
		"not one":                  {[]string{"x"}, "delegation: "},
		"empty":                    {[]string{"{}"}, "delegation: "},
	} {
		err := oslo.MayWriteDirectory(leaf(paris), c.given, now)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	if err := oslo.MayWriteDirectory(leaf(ada), nil, now); err != nil {
		t.Errorf("an administrator: %v", err)
	}
	if oslo.MayWriteDirectory(leaf(impostor), nil, now) == nil {
		t.Error("an administrator of another authority may write")
	}
	backup := permit(ada, paris, "/postroad.directory.v1.DirectoryService/Backup", now)
	if oslo.MayWriteDirectory(leaf(paris), []string{backup}, now) == nil {
		t.Error("who backs up may write")
	}
}
