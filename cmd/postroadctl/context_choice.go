package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/cmd/contexts"
	"github.com/postroad/postroad/cmd/endpoints"
	"github.com/postroad/postroad/node/authority/trust"
)

// greetWithin is how long one of several endpoints may take to answer. It grows with the line.
const greetWithin = 3 * time.Second

// chooseContext sets d.context to the context that the command uses, if it uses one. A flag wins
// over the environment, and both win over the current context.
func (d *dialer) chooseContext(given func(flag string) bool) error {
	name := d.contextName
	if name != "" && !given("endpoint") {
		d.endpoint = "" // it came from the environment
	}
	if name == "" && !given("data") {
		name = os.Getenv("POSTROAD_CONTEXT")
	}
	if name == "" && !d.leftOpen() {
		return nil
	}
	path, err := contexts.Path()
	var f *contexts.File
	if err == nil {
		f, err = contexts.Read(path)
	}
	switch {
	case name == "" && (path == "" || errors.Is(err, os.ErrPermission)):
		return nil // a service, or sudo -u, has no home folder of its own and uses the socket
	case err != nil:
		return err
	case name == "" && f.Current == "":
		return nil
	}
	chosen := f.Find(cmp.Or(name, f.Current))
	if chosen == nil {
		return noContext(f, path, cmp.Or(name, f.Current))
	}
	if socket, ok := socketOf(d.endpoint); ok && name == "" && !slices.Contains(chosen.Endpoints, socket) {
		return nil // the socket needs no certificate, and may belong to another organisation
	}
	d.context = chosen
	return nil
}

// leftOpen says whether neither a certificate nor a demo is named or present. Only then the
// current context applies. A command that is meant for a demo must never reach real nodes.
func (d *dialer) leftOpen() bool { return d.files == (trust.Files{}) && !d.meansDemo() }

func noContext(f *contexts.File, path, name string) error {
	cure := "add one with 'postroadctl context import FILE'"
	if len(f.Contexts) > 0 {
		var names []string
		for _, k := range f.Contexts {
			names = append(names, k.Name)
		}
		cure = "it has " + strings.Join(names, ", ")
	}
	return &failure{fmt.Errorf("%s has no context %q; %s", path, name, cure), exitNotFound}
}

// dialContext connects to the first endpoint of the context that answers.
func (d *dialer) dialContext(ctx context.Context, warn func([]string)) (*grpc.ClientConn, error) {
	if _, err := d.identity(&endpoints.File{}); err != nil {
		return nil, err
	}
	var reasons []string
	for i, endpoint := range d.context.Endpoints {
		conn, err := d.greet(ctx, endpoint)
		if err == nil {
			if i > 0 { // without --node, some commands act on the node that answers
				warn([]string{fmt.Sprintf("%s does not answer, so the node at %s is asked", d.context.Endpoints[0], endpoint)})
			}
			return conn, nil
		}
		reasons = append(reasons, strings.TrimPrefix(failed(err).Error(), unreachable))
	}
	if len(reasons) == 0 {
		return nil, fmt.Errorf("context %s has no endpoints; name a node with --endpoint HOST:PORT", d.context.Name)
	}
	return nil, d.unreached(ctx, reasons)
}

// greet connects to an endpoint if a node answers there and accepts the certificate.
func (d *dialer) greet(ctx context.Context, endpoint string) (*grpc.ClientConn, error) {
	limit := d.timeout
	if !d.timeoutGiven {
		limit = min(limit, questionWithin)
	}
	if len(d.context.Endpoints) > 1 {
		limit = min(limit, greetWithin)
	}
	conn, err := d.dialTo(ctx, endpoint)
	if err != nil {
		return nil, err
	}
	ctx, cancel := d.within(ctx, limit)
	defer cancel()
	_, err = healthv1.NewHealthClient(conn).Check(ctx, &healthv1.HealthCheckRequest{})
	if code := status.Code(err); code == codes.Unavailable || code == codes.DeadlineExceeded {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// changeContext rewrites the context that the command uses. It does nothing without one.
func (a *access) changeContext(change func(*contexts.Context)) error {
	if a.context == nil {
		return nil
	}
	return updateContexts(func(f *contexts.File, path string) error {
		stored := f.Find(a.context.Name)
		if stored == nil {
			return noContext(f, path, a.context.Name)
		}
		change(stored)
		a.context = stored
		return nil
	})
}

func updateContexts(change func(f *contexts.File, path string) error) error {
	path, err := contexts.Path()
	if err == nil {
		err = contexts.Update(path, func(f *contexts.File) error { return change(f, path) })
	}
	return failed(err)
}

// caDirFlag adds --ca-dir to a command that calls [cli.authority].
func (a *access) caDirFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&a.caDir, "ca-dir", "", "folder with the CA's key, ca.key (default: the folder that the context names)")
}

// authority opens the CA of the caller's organisation, and returns its folder too. It never
// creates a CA.
func (a *access) authority() (*trust.Authority, string, error) {
	if a.me == nil {
		return nil, "", errors.New("this command needs an administrator's context; choose one with --context, or add one with 'postroadctl context import'")
	}
	return a.authorityOf(a.me.Name)
}

// authorityOf is [cli.authority] for a caller whose certificate may have expired.
func (a *access) authorityOf(user trust.Name) (*trust.Authority, string, error) {
	if user.Role != trust.RoleAdmin {
		return nil, "",
			fmt.Errorf("%s has the role %s, and may not issue certificates; that needs the role admin: "+
				"choose another context with --context, or ask an administrator", user.Name, user.Role)
	}
	dir := a.caFolder()
	if dir == "" {
		return nil, "", errors.New("this command signs with the CA's key; run it on the host that has ca.key, and name that folder with --ca-dir")
	}
	if _, err := os.Stat(filepath.Join(dir, "ca.key")); err != nil {
		return nil, "", fmt.Errorf("this command signs with the CA's key: %w; run it on the host that has ca.key, and name that folder with --ca-dir", err)
	}
	ca, err := trust.OpenAuthority(dir, user.Organization, time.Now())
	return ca, dir, err
}
