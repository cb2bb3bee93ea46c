package member

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/version"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/pace"
)

const (
	joinPause = time.Second
	// answerWithin is enough for a new connection and one answer over a round trip of a second. Over a
	// longer one, etcd's own timers keep no member.
	answerWithin = 4 * time.Second
	// joinTimeout bounds one request that needs the majority.
	joinTimeout = 10 * time.Second
	// attemptWithin bounds one attempt to join, which takes about fifteen round trips.
	attemptWithin = 25 * time.Second
)

// join makes a member with an empty folder part of an etcd that runs already. What it had
// acknowledged before is lost, so it must not vote under its old ID: that one is removed,
// and it comes back with a new one. cfg is left as it is where no such etcd answers, as
// when all members start for the first time.
func (c Config) join(ctx context.Context, cfg *embed.Config) error {
	knowsNoOthers := c.Members == nil && len(c.Join) == 0 && c.KnownMembers == nil
	if knowsNoOthers || HasData(c.Dir) {
		return nil
	}
	// A member that still runs at this address is not lost.
	l, err := net.Listen("tcp", cfg.ListenPeerUrls[0].Host)
	if err != nil {
		return err
	}
	_ = l.Close()
	ask, err := rafthttp.NewRoundTripper(cfg.PeerTLSInfo, answerWithin/2)
	if err != nil {
		return err
	}
	if c.Members == nil {
		return c.joinAsLearner(ctx, cfg, ask)
	}
	own := cfg.AdvertisePeerUrls[0]
	var others []string
	for name, address := range c.Members {
		if name != c.Name {
			others = append(others, own.Scheme+"://"+address)
		}
	}
	slices.Sort(others) // etcd asks them in the same order
	log := cmp.Or(c.Logger, zap.NewNop())
	for said := ""; ; {
		known, err := etcdserver.GetClusterFromRemotePeers(zap.NewNop(), others, ask)
		if err != nil {
			return cmp.Or(ctx.Err(), turnedAway(ctx, ask, others)) // else nobody answers
		}
		p := place(known.Members(), cfg.Name, own.String())
		if len(p.endpoints) == 0 {
			return ctx.Err() // they are starting for the first time, too
		}
		if p.free && len(p.lost) == 0 {
			if versionUndecided(ctx, ask, others) && pace.Sleep(ctx, joinPause) {
				continue
			}
			cfg.InitialCluster = p.cluster
			cfg.ClusterState = embed.ClusterStateFlagExisting
			return ctx.Err()
		}
		if err = c.takePlace(ctx, cfg, p, own.String()); err == nil {
			log.Info("etcd_joined", zap.String("member", cfg.Name), zap.Int("replaced", len(p.lost)))
		} else if err.Error() != said {
			said = err.Error()
			log.Warn("etcd_join_waits", zap.Error(err))
			if c.Waiting != nil {
				c.Waiting()
			}
		}
		if !pace.Sleep(ctx, joinPause) {
			return ctx.Err()
		}
	}
}

// versionUndecided reports whether members answer and none of them knows the version of the
// cluster yet. That is so for a moment after their first election, and etcd ends a member that
// joins then as "incompatible with current running cluster".
func versionUndecided(ctx context.Context, ask http.RoundTripper, others []string) (undecided bool) {
	client := http.Client{Transport: ask, Timeout: joinTimeout}
	for _, url := range others {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/version", nil)
		if err != nil {
			continue
		}
		resp, err := client.Do(req)
		if err != nil {
			continue
		}
		var v version.Versions
		err = errors.Join(json.NewDecoder(resp.Body).Decode(&v), resp.Body.Close())
		if err == nil && v.Cluster != "not_decided" {
			return false
		}
		undecided = undecided || err == nil
	}
	return undecided
}

// turnedAway says that members run and do not take the certificate of this one. Nobody may
// take that for silence: it would begin an etcd of its own.
func turnedAway(ctx context.Context, ask http.RoundTripper, others []string) error {
	for _, url := range others {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/members", nil)
		if err != nil {
			return err
		}
		resp, err := ask.RoundTrip(req)
		if err == nil {
			why, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<10))
			_ = resp.Body.Close()
			if resp.StatusCode == http.StatusUnauthorized {
				return fmt.Errorf("%s does not take the certificate of this member: %s", url, bytes.TrimSpace(why))
			}
		} else if strings.Contains(err.Error(), "remote error: tls: bad certificate") {
			return fmt.Errorf("%s does not take the certificate of this member; issue it for the address of --peer, "+
				"name that in --cluster on the other hosts, and restart them one after the other", url)
		}
	}
	return nil
}

// memberPlace is what a running etcd knows of a member that wants to join.
type memberPlace struct {
	cluster   string   // all members, in etcd's form
	endpoints []string // clients' addresses of the others that have started
	lost      []uint64 // predecessors
	free      bool     // it is expected, and has never started
}

func place(members []*membership.Member, name, peerURL string) memberPlace {
	var p memberPlace
	var cluster []string
	for _, m := range members {
		called := cmp.Or(m.Name, m.ID.String())
		switch here := slices.Contains(m.PeerURLs, peerURL); {
		case here && len(m.ClientURLs) == 0:
			p.free = true
			called = name
		case here || m.Name == name:
			p.lost = append(p.lost, uint64(m.ID))
		default:
			p.endpoints = append(p.endpoints, m.ClientURLs...)
		}
		for _, u := range m.PeerURLs {
			cluster = append(cluster, called+"="+u)
		}
	}
	p.cluster = strings.Join(cluster, ",")
	return p
}

// client connects to other members with this member's certificate.
func (c Config) client(ctx context.Context, cfg *embed.Config, endpoints []string) (*clientv3.Client, error) {
	to := clientv3.Config{Context: ctx, Endpoints: endpoints, Logger: zap.NewNop()}
	// By default gRPC waits up to two minutes before it connects again.
	to.DialOptions = []grpc.DialOption{grpc.WithNoProxy(), grpc.WithConnectParams(grpc.ConnectParams{
		Backoff: backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, MaxDelay: time.Second}, MinConnectTimeout: joinTimeout / 2,
	}), grpc.WithChainUnaryInterceptor(askEach(len(endpoints)))}
	if c.TLS != nil {
		var err error
		if to.TLS, err = cfg.ClientTLSInfo.ClientConfig(); err != nil {
			return nil, err
		}
	}
	return clientv3.New(to)
}

// askEach repeats a refused request, which goes to the next of the members each time. Only the
// member that has removed a predecessor knows that a hand-made certificate may add its successor.
func askEach(members int) grpc.UnaryClientInterceptor {
	return func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		for left := members - 1; ; left-- {
			if err := call(ctx, method, req, reply, cc, opts...); left <= 0 || status.Code(err) != codes.PermissionDenied {
				return err
			}
		}
	}
}

// takePlace removes the predecessors and adds the new member. etcd refuses either where
// it would cost the majority.
func (c Config) takePlace(ctx context.Context, cfg *embed.Config, p memberPlace, peerURL string) error {
	ctx, cancel := context.WithTimeout(ctx, attemptWithin)
	defer cancel()
	client, err := c.client(ctx, cfg, p.endpoints)
	if err != nil {
		return err
	}
	defer client.Close()
	for _, id := range p.lost {
		if _, err := client.MemberRemove(ctx, id); err != nil {
			return fmt.Errorf("remove the lost member %x: %w", id, err)
		}
	}
	if p.free {
		return nil
	}
	if _, err := client.MemberAdd(ctx, []string{peerURL}); err != nil {
		return fmt.Errorf("add the member anew: %w", err)
	}
	return nil
}
