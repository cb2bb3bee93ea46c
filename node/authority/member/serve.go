package member

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/postroad/postroad/internal/pace"
)

const (
	// lookAtAuthority is how often the CA file is read.
	lookAtAuthority = time.Second
	// turnLength is the time that one member has for its restart before the next one begins.
	turnLength = 5 * time.Second
)

// Serve runs a member with TLS until ctx ends or the member fails, and follows its CA file.
//
// etcd reads its own certificate for each connection, but the authorities only at its start,
// and it has no hook to replace them in its listeners or in its connections to peers. So Serve
// starts the server again, inside this process, when the authorities have changed. A member with
// an Identity has listeners of its own, and restarts only if it has peers. Serve calls listening
// after each start. It also restarts the server for [ForceNewCluster].
func Serve(ctx context.Context, c Config, listening func(endpoints []string)) error {
	if err := c.useIdentity(); err != nil {
		return err
	}
	ca := &authorityFile{files: *c.TLS, log: cmp.Or(c.Logger, zap.NewNop())}
	announce := func() { ca.log.Info("etcd_ca_changed", zap.String("file", ca.files.CAFile)) }
	c.authority = ca
	c.peers = new(atomic.Pointer[map[string]string])
	ca.matters = func() bool { return c.dial == nil || len(c.currentMembers()) > 1 }
	if c.dial != nil {
		following, stop := context.WithCancel(ctx)
		var follower sync.WaitGroup
		defer follower.Wait()
		defer stop()
		follower.Go(func() {
			c.dial.follow(following, ca.log, func() {
				if !ca.matters() {
					announce()
				}
			})
		})
	}
	this := c // the followers read c, so the settings of a single run go into a copy
	for {
		// The file is read before etcd reads it, so that no change between the two is missed.
		inUse, err := os.ReadFile(c.TLS.CAFile)
		if err != nil {
			return fmt.Errorf("cluster CA: %w", err)
		}
		run, end := context.WithCancel(ctx)
		var follower sync.WaitGroup
		follower.Go(func() {
			ca.awaitChange(run, inUse, c.untilTurn)
			end()
		})
		var forced atomic.Bool
		this.startAlone = func() { forced.Store(true); end() }
		err = serveOnce(run, this, listening)
		ended := run.Err() != nil
		end()
		follower.Wait()
		switch {
		case !ended:
			return err
		case ctx.Err() != nil:
			return nil
		}
		if this.alone = forced.Load(); !this.alone {
			announce()
		} else if err := c.keepData(time.Now()); err != nil {
			return err
		}
	}
}

func serveOnce(ctx context.Context, c Config, listening func([]string)) error {
	e, err := Start(ctx, c)
	if err != nil {
		return err
	}
	defer e.Stop()
	listening(e.Endpoints())
	select {
	case <-ctx.Done():
		return nil
	case err := <-e.Err():
		return err
	}
}

// untilTurn is how long this member waits before it restarts. The members take turns by the
// clock, in the order of their names, so that a file copied to all hosts at once does not cost
// the majority.
func (c Config) untilTurn(now time.Time) time.Duration {
	members := c.currentMembers()
	if len(members) < 2 {
		return 0
	}
	round := time.Duration(len(members)) * turnLength
	begins := time.Duration(slices.Index(slices.Sorted(maps.Keys(members)), c.Name)) * turnLength
	return (begins - time.Duration(now.UnixNano())%round + round) % round
}

// authorityFile watches the CA file of a member.
type authorityFile struct {
	files   TLSFiles
	log     *zap.Logger
	matters func() bool  // whether etcd uses the file at all
	fault   atomic.Value // string: why the file's content is not used; empty if it is
}

// awaitChange returns when ctx ends, or when the file holds something else than inUse, the
// member can start with that, and it is the member's turn.
func (a *authorityFile) awaitChange(ctx context.Context, inUse []byte, untilTurn func(time.Time) time.Duration) {
	due := func() bool { return a.matters() && a.changed(inUse) }
	for pace.Sleep(ctx, pace.Aligned(lookAtAuthority)) {
		if due() && pace.Sleep(ctx, untilTurn(time.Now())) && due() {
			return
		}
	}
}

func (a *authorityFile) changed(inUse []byte) bool {
	content, err := os.ReadFile(a.files.CAFile)
	differs := err == nil && !bytes.Equal(content, inUse)
	if differs {
		err = a.usable(content)
	}
	fault := ""
	if err != nil {
		fault = err.Error()
	}
	if before := a.fault.Swap(fault); err != nil && before != fault {
		a.log.Error("etcd_ca_fault", zap.Error(err), zap.String("cure", "the authorities read before stay in use; put the right file in place"))
	}
	return differs && err == nil
}

// usable refuses a CA file that is half written or would shut this member out, as nodes do.
func (a *authorityFile) usable(content []byte) error {
	pool, err := wholePool(content)
	if err != nil {
		return fmt.Errorf("%s: %w", a.files.CAFile, err)
	}
	own, err := tls.LoadX509KeyPair(a.files.CertFile, a.files.KeyFile)
	if err != nil {
		return fmt.Errorf("certificate %s with key %s: %w", a.files.CertFile, a.files.KeyFile, err)
	}
	opts := x509.VerifyOptions{Roots: pool, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	for _, der := range own.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil {
			opts.Intermediates.AddCert(c)
		}
	}
	if _, err := own.Leaf.Verify(opts); err != nil {
		// The error of crypto/x509 may hold the present time, and would be logged every second.
		return fmt.Errorf("%s holds no valid authority that has signed %s, or that certificate has expired", a.files.CAFile, a.files.CertFile)
	}
	return nil
}

// wholePool reads authorities as strictly as etcd does at its start: every block must be a certificate.
func wholePool(content []byte) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	for block, rest := pem.Decode(content); block != nil; block, rest = pem.Decode(rest) {
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("holds something that is no certificate: %w", err)
		}
		pool.AddCert(c)
	}
	return pool, nil
}

// warnings is empty while the member uses what the file holds.
func (a *authorityFile) warnings() []string {
	if fault, _ := a.fault.Load().(string); fault != "" {
		return []string{"cannot use its CA file and keeps the earlier authorities until it stops: " + fault}
	}
	return nil
}

// endWatches ends the watches of clients when stopping ends. They go on at another member, or
// here after a restart. etcd itself would wait seven seconds for them, and serve nobody meanwhile.
func endWatches(stopping context.Context) grpc.StreamServerInterceptor {
	return func(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
		if info.FullMethod != watching {
			return next(srv, stream)
		}
		ctx, cancel := context.WithCancel(stream.Context())
		defer cancel()
		defer context.AfterFunc(stopping, cancel)()
		err := next(srv, streamWithContext{stream, ctx})
		if stopping.Err() != nil {
			return rpctypes.ErrGRPCStopped
		}
		return err
	}
}

type streamWithContext struct {
	grpc.ServerStream
	ctx context.Context
}

func (s streamWithContext) Context() context.Context { return s.ctx }
