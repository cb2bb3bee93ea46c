package setup

import (
	"bytes"
	"context"
	"os"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
)

// readdress gives the host's member the addresses for which it has just got a certificate. They
// differ from those in etcd.env after the host was renamed.
func (j *joiner) readdress(ctx context.Context, to *issuerv1.MemberAddresses) error {
	flags, err := j.etcdFlags()
	if err != nil {
		return err
	}
	client := slices.Index(flags, "--client") + 1
	peer := slices.Index(flags, "--peer") + 1
	if min(client, peer) == 0 || max(client, peer) == len(flags) || slices.Contains(flags, "--cluster") {
		return nil // the administrator has written the file
	}
	old := flags[client]
	if old == to.GetClientAddress() && flags[peer] == to.GetPeerAddress() {
		return nil
	}
	config, err := os.ReadFile(j.etc("node.yaml"))
	if err != nil {
		return err
	}
	// etcd.env is written last, so that a repeated run still finds the old address there.
	if err := j.write("node.yaml", bytes.ReplaceAll(config, []byte("//"+old), []byte("//"+to.GetClientAddress()))); err != nil {
		return err
	}
	flags[client], flags[peer] = to.GetClientAddress(), to.GetPeerAddress()
	if err := j.write("etcd.env", etcdEnvironment(flags)); err != nil {
		return err
	}
	j.say("The member of etcd moves from %s to %s.", old, to.GetClientAddress())
	if j.Foreground {
		return nil // it has not been started yet
	}
	return systemctl(ctx, "try-restart", etcdService)
}

// endpointsLine matches the line of node.yaml as writeNodeConfig has written it.
var endpointsLine = lazyregexp.New(`(?m)^  endpoints: \[".*"\]$`)

// renewEndpoints replaces the members that an unfinished join was told of. Their names may be why it failed.
func (j *joiner) renewEndpoints(ctx context.Context, endpoints []string) error {
	old, err := os.ReadFile(j.etc("node.yaml"))
	config := endpointsLine().ReplaceAllLiteral(old, []byte(`  endpoints: ["`+strings.Join(endpoints, `", "`)+`"]`))
	if err != nil || bytes.Equal(config, old) {
		return err
	}
	if err := j.write("node.yaml", config); err != nil || j.Foreground {
		return err
	}
	// The services of the failed join still run, and wait for the old names.
	return systemctl(ctx, "try-restart", "--no-block", etcdService, nodeService)
}
