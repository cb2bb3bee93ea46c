package conventions

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// bounded names the files that make an HTTP or gRPC server, each with the test that walks its routes or methods.
var bounded = map[string]string{
	"node/admin/console/server.go":    "TestEveryRouteBoundsItsBody",
	"node/admin/server.go":            "TestEveryMethodClaimsItsMemory",
	"node/admin/withdrawn.go":         "TestNoMethodOfAWithdrawnNodeTakesALargeRequest",
	"node/border/acme/http01.go":      "TestTheChallengePortReadsNoBody",
	"node/cluster/gossip/server.go":   "TestEveryMethodClaimsItsMemory",
	"internal/requestlimit/server.go": "TestRequestsAreBoundedByWhatTheyBecome",
	"node/authority/member/ports.go":  "TestNoMethodExpandsTheRequestOfARefusedClient",
	"node/inbound/httpd/grpc.go":      "TestNoRouteOrMethodTakesMemoryWithoutAClaim",
	"node/inbound/httpd/server.go":    "TestNoRouteReadsTheBodyOfAStranger",
	"node/observatory.go":             "TestNoRouteOfTheMetricsPortReadsALargeBody",
}

func TestEveryServerHasATestOfItsBounds(t *testing.T) {
	atTop(t)
	makesServer := regexp.MustCompile(`\b(grpc|requestlimit)\.NewServer\(|\bhttp\.(Server\{|Server\n|Serve\(|ServeTLS\(|ListenAndServe)|new\(http\.Server\)`)
	var tests strings.Builder
	servers := map[string]bool{}
	for _, p := range packages(t) {
		folder := strings.TrimPrefix(p.ImportPath, module)
		files, _ := filepath.Glob(filepath.Join(folder, "*.go"))
		for _, file := range files {
			text, err := os.ReadFile(file)
			switch {
			case err != nil:
				t.Fatal(err)
			case strings.HasSuffix(file, "_test.go"):
				tests.Write(text)
			case !within(folder, "test/") && makesServer.Match(text):
				servers[file] = true
			}
		}
	}
	for file := range servers {
		if bounded[file] == "" {
			t.Errorf("%s makes a server: bound it with internal/requestlimit, write a test that walks its routes or methods, and name both in servers_test.go", file)
		}
	}
	for file, test := range bounded {
		if !servers[file] || !strings.Contains(tests.String(), "func "+test+"(") {
			t.Errorf("%s makes no server, or there is no test %s", file, test)
		}
	}
}
