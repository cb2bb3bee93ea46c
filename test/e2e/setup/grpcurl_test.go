//go:build integration

package setup

import (
	"strings"

	"github.com/postroad/postroad/test/e2e/harness"
)

// callsByGrpcurl exports the user's context, and runs the grpcurl command that the export prints.
func (h *host) callsByGrpcurl() {
	h.t.Helper()
	h.write("/usr/bin/grpcurl", "")
	harness.Must(h.t, h.Mount(harness.Binary(h.t, "tools/grpcurl"), h.path("/usr/bin/grpcurl")))
	const export = "postroadctl context export /home/ada/api"
	_, line, _ := strings.Cut(strings.TrimSpace(h.run(export).OK(h.t).Stdout), "\n")
	harness.Has(h.t, h.run(line).OK(h.t).Stdout, "postroad.node.v1.NodeService")
	harness.Has(h.t, h.run(strings.TrimSuffix(line, "list")+"postroad.node.v1.NodeService/Nodes").OK(h.t).Stdout, `"name": "`+h.Name+`"`)
	harness.Has(h.t, h.run(export).Stderr, "nothing is overwritten")
}
