package member

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// lookAtPerimeter is how often the names of the perimeter are compared with the directory.
const lookAtPerimeter = 10 * time.Second

// Perimeter names the servers that get no keys of accounts.
type Perimeter struct {
	Organization string
	Servers      []string
}

// Has reports whether a server is in the perimeter. Letter case does not count, as in commands.
func (p Perimeter) Has(server string) bool {
	return slices.ContainsFunc(p.Servers, func(name string) bool { return strings.EqualFold(name, server) })
}

// unknown returns the names that match no Server of the directory.
func (p Perimeter) unknown(ctx context.Context, store mvcc.ReadView) ([]string, error) {
	if len(p.Servers) == 0 {
		return nil, nil
	}
	prefix := protocol.KeysOf(p.Organization).Kind(directory.KindServer)
	servers, err := store.Range(ctx, []byte(prefix), []byte(clientv3.GetPrefixRangeEnd(prefix)), mvcc.RangeOptions{})
	if err != nil {
		return nil, err
	}
	names := slices.Clone(p.Servers)
	for _, kv := range servers.KVs {
		names = slices.DeleteFunc(names, func(name string) bool { return strings.EqualFold(prefix+name, string(kv.Key)) })
	}
	return names, nil
}

const perimeterCure = "correct the name (`postroadctl get Server` lists them) and restart the member, or apply that Server"

// logUnknown logs the names that match no Server, whenever they change, until ctx ends. Such a
// name is no reason to refuse a start: the flag should be set before the Server is applied.
func (p Perimeter) logUnknown(ctx context.Context, store mvcc.ReadView, log *zap.Logger) {
	var logged []string
	for more := len(p.Servers) > 0; more; more = pace.Sleep(ctx, lookAtPerimeter) {
		names, err := p.unknown(ctx, store)
		if err != nil || slices.Equal(names, logged) {
			continue
		}
		logged = names
		if len(names) > 0 {
			log.Warn("perimeter_unknown", zap.Strings("names", names), zap.String("cure", perimeterCure))
		}
	}
}

// warnings has a line for each name that matches no Server.
func (p Perimeter) warnings(ctx context.Context, store mvcc.ReadView) (lines []string) {
	names, _ := p.unknown(ctx, store) // a member that cannot read still has to say how it is
	for _, name := range names {
		lines = append(lines, fmt.Sprintf("--perimeter names %q, but no Server is called so, and the name protects nothing; %s", name, perimeterCure))
	}
	return lines
}
