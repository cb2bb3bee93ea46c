package setup

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/authority/issuer"
	"github.com/postroad/postroad/node/authority/member"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trustsync"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory"
)

// carryOut takes the steps. The files come first, so that a new member knows every withdrawal when it starts.
func (r *rescue) carryOut(ctx context.Context, l launcher, steps []step) error {
	if err := r.writeFiles(steps); err != nil {
		return err
	}
	if err := l.startAll(ctx); err != nil {
		return err
	}
	if slices.Contains(steps, shrinkEtcd) {
		shrinking, cancel := context.WithTimeout(ctx, startWithin)
		defer cancel()
		kept, err := member.ForceNewCluster(shrinking, r.etcdData())
		if err != nil {
			return fmt.Errorf("this host's member did not go on alone: %w; its log is %s", err, l.log(etcdService))
		}
		r.say("This host's member is the only member of etcd. Its earlier data is kept in %s.", kept)
	}
	if slices.ContainsFunc(steps, func(s step) bool { return s != restoreFiles }) { // a running node finds restored files by itself
		if err := r.writeEtcd(ctx, l, steps); err != nil {
			return err
		}
		if err := r.awaitNodes(ctx, l, steps); err != nil {
			return err
		}
		if err := l.awaitListener(ctx); err != nil { // The recovery goes on, because the fix may need a working cluster.
			r.say("Warning: %v.", err)
		}
	}
	if r.progress.Recovering {
		r.progress.Recovering, r.progress.Done = false, true
		if err := r.writeProgress(r.progress); err != nil {
			return err
		}
	}
	r.adviseNext(steps)
	r.say("\nThe recovery on this host is complete.")
	return nil
}

func (r *rescue) writeFiles(steps []step) error {
	a := r.answers()
	found := slices.Contains(steps, foundEtcd)
	if found {
		if err := r.beginRebuild(); err != nil {
			return err
		}
	}
	if slices.Contains(steps, restoreAuthority) {
		if err := r.writeAuthority(); err != nil {
			return err
		}
	}
	if _, err := r.visitor.Learn(trust.Record{Withdrawn: r.adminWithdrawals()}); err != nil {
		return err
	}
	if err := r.writeDeposit(steps); err != nil {
		return err
	}
	if slices.Contains(steps, moveIssuer) {
		if err := r.becomeIssuer(found); err != nil {
			return err
		}
	}
	if !found {
		return nil
	}
	if !r.hasData {
		if err := member.AllowFounding(r.etcdData()); err != nil {
			return err
		}
	}
	if err := r.writeEtcdFlags("--name", a.Server, "--client", a.At(portEtcd), "--peer", a.At(portEtcdPeers)); err != nil {
		return err
	}
	r.endpoints = []string{r.ownEndpoint()}
	return r.writeNodeConfig(a.Organization, a.Server, r.endpoints)
}

// beginRebuild notes that this host builds a new etcd, so that the next run goes on with it.
func (r *rescue) beginRebuild() error {
	var ports []string
	if r.fresh {
		ports = nodePorts()
	}
	if !exists(r.etc("etcd.env")) {
		ports = append(ports, memberPorts()...)
	}
	p := &r.progress
	p.Organization = r.backup.Organization
	p.Server = r.server
	p.Address = r.Address
	p.Recovering = true
	r.useOwnName(*p)
	if err := checkPorts(ports); err != nil {
		return err
	}
	if err := errors.Join(r.makeFolders(true), r.writeProgress(*p)); err != nil {
		return err
	}
	text, _ := os.ReadFile(r.etc("ca.crt")) // a new host has none
	roots := trust.ParseCertificates(text)
	for _, root := range r.visitor.Roots() {
		if !slices.ContainsFunc(roots, sameKey(root)) {
			roots = append(roots, root)
		}
	}
	return r.write("ca.crt", trust.EncodeCertificates(roots...))
}

func (r *rescue) writeAuthority() error {
	if err := r.backup.WriteAuthority(r.etc("ca")); err != nil {
		return err
	}
	ca, err := trust.OpenAuthority(r.etc("ca"), r.backup.Organization, time.Now())
	if err != nil {
		return err
	}
	r.say("Wrote the certificate authority and its list of users to %s.", r.etc("ca"))
	_, _, err = contextSaver{host: r.Host, replaces: true}.save(ca, r.answers())
	return err
}

// writeDeposit restores what the server's own node has put into the backup.
func (r *rescue) writeDeposit(steps []step) error {
	if slices.Contains(steps, restoreFiles) {
		if err := r.writeNamedFiles(); err != nil && len(steps) == 1 {
			return err
		} else if err != nil { // one file must not hold up the recovery of the organisation
			r.say("Warning: %v", err)
		}
	}
	if slices.Contains(steps, restoreACME) {
		return r.writeACME()
	}
	return nil
}

func (r *rescue) writeACME() error {
	if err := r.makeFolders(false); err != nil {
		return err
	}
	if err := r.backup.WriteACME(r.server, filepath.Join(r.data(), "acme")); err != nil {
		return err
	}
	r.say("Put back the keys of the public certificates of %s.", r.server)
	return r.handOver(r.data(), "acme")
}

// becomeIssuer gives this host a host authority, which counts once etcd has the visitor's record.
// A host that builds a new etcd gets the certificates that it lacks from that authority.
func (r *rescue) becomeIssuer(rebuild bool) error {
	ca, err := r.backup.Authority()
	if err != nil {
		return err
	}
	at := r.place(rebuild && !r.hasData)
	node, err := r.nodeIdentity()
	hasCertificate := err == nil
	if hasCertificate {
		at.Node = trust.Files{} // the node may be running, and renews its certificate by itself
	}
	s := r.serverCalled(r.server)
	hosts := slices.Compact([]string{s.Spec.GetFqdn(), hostOf(s)})
	record, err := issuer.Refound(ca, r.visitor.Record(), r.server, hosts, at, time.Now())
	if err != nil {
		return err
	}
	if hasCertificate && !exists(trust.Folder(r.data())) { // an earlier run was cut between the certificate and the record
		if _, err := node.Learn(record); err != nil {
			return err
		}
	}
	_, err = r.visitor.Learn(record)
	return errors.Join(err, r.handOverCertificates(rebuild))
}

// writeEtcd gives etcd the trust record, and then the configuration if it has none.
func (r *rescue) writeEtcd(ctx context.Context, l launcher, steps []step) error {
	ctx = context.WithValue(ctx, directory.AuthorKey{}, directory.Author{Who: r.Admin, Command: "postroad recover"})
	if slices.Contains(steps, shrinkEtcd) {
		r.endpoints = []string{r.ownEndpoint()}
	}
	d, err := r.openEtcd(ctx, r.endpoints)
	if err != nil {
		return err
	}
	defer d.Close()
	record := r.visitor.Record()
	restore := slices.Contains(steps, restoreConfiguration)
	if !restore && !slices.Contains(steps, shrinkEtcd) {
		record.Withdrawn = r.adminWithdrawals() // etcd has lost none, and the plan has shown no others
	}
	var has *directoryv1.BackupOrigin
	if err := await(ctx, func(ctx context.Context) (err error) {
		if has, err = d.Origin(ctx); err != nil {
			return err
		}
		// The record comes last, because a run that finds it complete takes no step.
		if !restore {
			if err := r.noteContext(ctx, d); err != nil {
				return err
			}
		}
		return trustsync.Add(ctx, d, record)
	}); err != nil {
		return fmt.Errorf("etcd takes no change at %s: %w; the log of this host's member is %s", strings.Join(r.endpoints, ", "), err, l.log(etcdService))
	}
	if !restore {
		return nil
	}
	// An etcd with an identity has all of the configuration, and may have been changed since.
	if has.GetIdentity() == "" {
		if _, _, err := d.Restore(ctx, r.origin, r.objects, 0, false); err != nil {
			return err
		}
		r.say("Restored the configuration, which has %d objects.", len(r.objects))
	}
	if err := r.backup.PutBack(ctx, d); err != nil {
		return err
	}
	return r.noteContext(ctx, d)
}

// awaitNodes tells the nodes where etcd is, and waits until this host's node works with it.
func (r *rescue) awaitNodes(ctx context.Context, l launcher, steps []step) error {
	if _, err := l.awaitNode(ctx); err != nil {
		return err
	}
	redirect := func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := directoryv1.NewDirectoryServiceClient(conn).UseMembers(ctx, &directoryv1.UseMembersRequest{Urls: r.endpoints})
		return err
	}
	for _, name := range r.astray {
		if slices.Contains(steps, redirectNodes) {
			if err := r.call(ctx, r.serverCalled(name), answerWithin, redirect); err != nil {
				r.say("%s was not told where etcd is (%v). Run this command again when that node is upgraded and answers.", name, err)
			}
		}
	}
	authority, name := r.visitor.Issuer()
	return r.call(ctx, r.serverCalled(r.server), 2*startWithin, func(ctx context.Context, conn *grpc.ClientConn) error {
		if err := await(ctx, func(ctx context.Context) error {
			if slices.Contains(steps, foundEtcd) {
				_ = redirect(ctx, conn) // the status shows whether it has worked
			}
			n, err := nodev1.NewNodeServiceClient(conn).Status(ctx, &nodev1.StatusRequest{})
			return cmp.Or(err, atWork(n, name))
		}); err != nil {
			return fmt.Errorf("%w; the log is %s", err, l.log(nodeService))
		}
		if slices.Contains(steps, moveIssuer) {
			r.awaitRenewals(ctx, conn, authority)
		}
		return nil
	})
}

// atWork says why a node does not yet work with etcd and with the issuer of that name.
func atWork(n *nodev1.StatusResponse, issuer string) error {
	switch {
	case !n.GetDirectoryConnected() || n.GetRenewal().GetIssuer() != issuer:
		return errors.New("this host's node does not reach etcd")
	case n.GetDirectoryRefused() != "" || n.GetRenewal().GetIssuerFault() != "":
		return errors.New(cmp.Or(n.GetDirectoryRefused(), n.GetRenewal().GetIssuerFault()))
	}
	return nil
}

// awaitRenewals does not fail the recovery, because hosts keep trying, and their certificates stay valid meanwhile.
func (r *rescue) awaitRenewals(ctx context.Context, conn *grpc.ClientConn, authority *x509.Certificate) {
	renewals, err := client.AwaitRenewals(ctx, conn, authority, time.Minute)
	r.say("%s is the issuer.", r.server)
	if err != nil || len(renewals.Pending) > 0 {
		r.say("Not all hosts have renewed their certificates yet. 'postroadctl doctor' names them.")
	}
}
