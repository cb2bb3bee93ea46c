package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/secretfile"
)

// connectorName is the name of the connector that the flags describe.
const connectorName = "internet"

// change takes a host from the answers that are in effect to those that new flags ask for, wholly or not at all.
// A container makes it at each start, and `postroad reconfigure` on a host with the package.
type change struct {
	host  *Host
	store store
	// progress has the answers that are in effect. The change updates it and its file.
	progress *progress
	command  string
	// overwrite gives up what a person has changed, where the change would otherwise be refused.
	overwrite bool
	// test may refuse the connector that the change leads to. secrets are the new copies, which are not yet written. It may be nil.
	test func(ctx context.Context, connector *directoryv1.Object, secrets map[string]string) error
	// typed are the flags that an administrator has just typed. They must take effect even if they repeat the last answers.
	// A container has none, because an unchanged variable must not override a patch.
	typed Answers
	// review is nil in a container.
	review *reviewer
	// preview sees the changes before they are made. It may be nil.
	preview func([]directory.Change)
	// dryRun stops the change before it writes anything.
	dryRun bool
}

// plan holds the objects that one transaction writes and deletes.
type plan struct{ want, unwanted []*directoryv1.Object }

func (p plan) isEmpty() bool { return len(p.want)+len(p.unwanted) == 0 }

// follow makes the change that flags ask for, and returns what it has done to the objects.
func (c *change) follow(ctx context.Context, given Answers) ([]directory.Change, error) {
	if err := c.settle(ctx); err != nil {
		return nil, err
	}
	now := *c.progress.Init
	next, err := now.revised(given, c.host.describesAll(given, now))
	if err != nil {
		return nil, err
	}
	// A connector that a person has led to another provider may still read the first copy.
	next.LaterIdentity = next.LaterIdentity || c.overwrite && next.providerSecret != ""
	if next.SecretKind != "" && next.providerSecret == "" && next.secretFile() != now.secretFile() {
		// The flags name no new secret, and withProviderOf has found that the present one may serve.
		text, err := secretfile.Read(c.host.etc(now.secretFile()))
		if err != nil {
			return nil, fmt.Errorf("--%s: a value is required, because the present secret cannot be read: %w", secretFlag, err)
		}
		next.providerSecret = string(text)
	}
	p, err := c.plan(ctx, now, next)
	if err != nil {
		return nil, err
	}
	ctx = context.WithValue(ctx, directory.AuthorKey{}, directory.Author{Who: now.contextOwner(), Command: c.command})
	planned, err := c.check(ctx, p, next)
	if err != nil {
		return nil, err
	}
	if c.review != nil {
		if err := c.review.show(ctx, p, planned); err != nil || c.dryRun {
			return nil, err
		}
	}
	return c.commit(ctx, p, next)
}

// settle finds out whether a change was made whose end this host has not seen, as after a crash or a timeout.
func (c *change) settle(ctx context.Context) error {
	if c.progress.Pending == nil {
		return nil
	}
	strict := change{host: c.host, store: c.store}
	p, err := strict.plan(ctx, *c.progress.Init, *c.progress.Pending)
	if _, conflict := errors.AsType[*conflictError](err); err != nil && !conflict && !errors.Is(err, errOfFile) {
		return err
	}
	if err == nil && p.isEmpty() {
		c.progress.Init = c.progress.Pending
	}
	c.progress.Pending = nil
	if c.dryRun {
		return nil
	}
	return c.host.writeProgress(*c.progress)
}

// check lets the store and the test refuse a plan before anything is written. It returns the changes of the dry run.
func (c *change) check(ctx context.Context, p plan, next Answers) (changes []directory.Change, err error) {
	var connector *directoryv1.Object
	if !p.isEmpty() {
		changes, err = c.store.ApplyAndDelete(ctx, p.want, p.unwanted, true)
		if err != nil {
			return nil, err
		}
		if c.preview != nil {
			c.preview(changes)
		}
		for _, ch := range changes {
			if ch.After.GetSmtpConnector() != nil {
				connector = ch.After
			}
		}
	}
	if c.test == nil || connector == nil && next.providerSecret == "" {
		return changes, nil
	}
	if connector == nil {
		if connector, err = c.store.Get(ctx, directory.KindSMTPConnector, connectorName); err != nil {
			return nil, err
		}
	}
	return changes, c.test(ctx, connector, next.copies())
}

// commit writes the copies of a new identity and a new channel first. Nothing reads those files until the objects name them.
func (c *change) commit(ctx context.Context, p plan, next Answers) (changes []directory.Change, err error) {
	if _, err := c.host.writeCopies(next.copies()); err != nil {
		return nil, err
	}
	next = next.withoutSecrets()
	if to := c.progress.Init.ChannelTo; to != "" && next.ChannelTo == "" {
		c.progress.RemovedChannelTo = to
	}
	if !p.isEmpty() {
		c.progress.Pending = &next
		if err := c.host.writeProgress(*c.progress); err != nil {
			return nil, err
		}
		if changes, err = c.write(ctx, p); err != nil {
			return nil, err
		}
	}
	c.progress.Init = &next
	c.progress.Pending = nil
	for _, ch := range changes {
		c.host.tellOfChange(ch)
	}
	return changes, c.host.writeProgress(*c.progress)
}

// write stores a plan in one transaction. The node's apply cannot delete, so a plan with a deletion goes straight to etcd.
func (c *change) write(ctx context.Context, p plan) ([]directory.Change, error) {
	if c.review != nil && !c.review.nodeDown && len(p.unwanted) == 0 {
		return c.review.apply(ctx, p.want)
	}
	return c.store.ApplyAndDelete(ctx, p.want, p.unwanted, false)
}

// plan compares what the answers asked for with what they ask for now, and with what is stored.
func (c *change) plan(ctx context.Context, now, next Answers) (p plan, err error) {
	before, err := c.host.objectsOf(ctx, c.store, now)
	if err != nil {
		return p, err
	}
	after, err := c.host.objectsOf(ctx, c.store, next)
	if err != nil {
		return p, err
	}
	typed, err := c.typedFields(ctx, next, before, after)
	if err != nil {
		return p, err
	}
	removed, err := c.typedRemovals(ctx, now)
	if err != nil {
		return p, err
	}
	refusal := new(conflictError)
	for _, o := range overlay(removed, overlay(before, after)) {
		m := merge{was: counterpart(before, o), next: counterpart(after, o)}
		if o.GetSmtpConnector() != nil {
			m.tied = tiedFields(now, next)
			if err := c.followSender(ctx, &m, now.Sender, next.Sender); err != nil {
				return p, err
			}
		}
		m.tied = append(m.tied, typed[directory.KeyOf(o)]...)
		if proto.Equal(m.was, m.next) && m.tied == nil && m.next != nil {
			continue
		}
		if m.stored, err = find(ctx, c.store, o); err != nil {
			return p, err
		}
		if m.stored == nil && directory.KeyOf(o) == port25() && c.typed.RelayNetworks+c.typed.ACME+c.typed.ACMEURL != "" {
			return p, fmt.Errorf("nothing was changed, because %s has been deleted; change your own virtual servers with 'postroadctl patch'", port25())
		}
		if m.stored == nil && isPostmasterRule(m.was) { // An administrator has deleted it, because the provider refuses the address.
			continue
		}
		if left, err := c.leftToFile(&m); err != nil {
			return p, err
		} else if left || m.stored == nil && m.was.GetVirtualServer() != nil { // No flag opens a port that a person has closed.
			continue
		}
		switch merged := m.withTypedNetworks(m.result()); {
		case proto.Equal(merged, m.stored):
		case merged == nil:
			p.unwanted = append(p.unwanted, m.stored)
		default:
			p.want = append(p.want, merged)
		}
		refusal.add(&m)
	}
	if len(refusal.lines) > 0 && !c.overwrite {
		return p, refusal
	}
	return p, nil
}

// followSender merges a stored senderPolicy.replaceWith as if the flags had written it, because it would override a new sender.
func (c *change) followSender(ctx context.Context, m *merge, old, next string) error {
	if next == "" || next == old || m.was == nil || m.next == nil {
		return nil
	}
	stored, err := find(ctx, c.store, m.next)
	address := stored.GetSmtpConnector().GetSenderPolicy().GetReplaceWith()
	if err != nil || address == "" {
		return err
	}
	if strings.EqualFold(address, old) || strings.EqualFold(address, next) {
		old = address
	}
	m.was = withReplacement(m.was, old)
	m.next = withReplacement(m.next, next)
	return nil
}

func withReplacement(connector *directoryv1.Object, address string) *directoryv1.Object {
	connector = proto.CloneOf(connector)
	connector.GetSmtpConnector().SenderPolicy = &directoryv1.ConnectorSenderPolicy{ReplaceWith: address}
	return connector
}

// tiedFields returns the fields of the connector that change together with the identity. If a person's value stayed in one
// of them, a secret would go to another provider, or be used with another name.
func tiedFields(now, next Answers) []string {
	if now.identity() == next.identity() && (next.providerSecret == "" || !next.restatesProvider) {
		return nil
	}
	tied := credentialFields()
	if now.destination() != next.destination() || next.restatesProvider {
		tied = append(tied, "smartHosts")
	}
	return tied
}

// credentialFields say as whom a connector authenticates, and to which provider.
func credentialFields() []string {
	fields := []string{"preset", "region", "credentials.user", "credentials.passwordFile"}
	for _, field := range []string{"tenant", "clientId", "secretFile", "certificateFile", "keyFile", "serviceAccountFile"} {
		fields = append(fields, "credentials.oauth."+field)
	}
	return fields
}

var errOfFile = errors.New("the flags do not change it")

// leftToFile says whether the followed file takes care of an object. It refuses a change that the file would override.
func (c *change) leftToFile(m *merge) (bool, error) {
	h := c.host
	if !h.follows() {
		return false, nil
	}
	o := cmp.Or(m.next, m.was, m.stored)
	inFile := counterpart(h.followed().Read().Objects, o) != nil // The watch reports a bad file.
	switch {
	case inFile && m.next == nil: // The object has moved from the flags to the file.
		return true, nil
	case inFile || isMounted(m.stored) && h.beside:
		return false, fmt.Errorf("%s comes from %s, so %w", directory.KeyOf(o), h.File, errOfFile)
	}
	return isMounted(m.stored), nil // The object has left the file, and applyFile writes it from the answers.
}

// objectsOf returns the objects that answers describe, with the names that are in use. The routing group may have been
// renamed since, and a recovered host does not know which copies of its secrets the objects name.
func (h *Host) objectsOf(ctx context.Context, d store, a Answers) ([]*directoryv1.Object, error) {
	if _, err := d.Get(ctx, directory.KindRoutingGroup, a.Group); errors.Is(err, directory.ErrNotFound) {
		server, _ := d.Get(ctx, directory.KindServer, a.Server) // Without it, the objects are refused for their routing group.
		a.Group = cmp.Or(server.GetServer().GetRoutingGroup(), a.Group)
	}
	connector, _ := d.Get(ctx, directory.KindSMTPConnector, connectorName) // Without it, the answers decide.
	a.LaterIdentity = a.LaterIdentity || secretOf(connector) == h.etc(a.asLater().secretFile())
	if !a.BouncesFromPostmaster {
		var err error
		if a.BouncesFromPostmaster, err = storesPostmasterRule(ctx, d); err != nil {
			return nil, err
		}
	}
	if a.Channel != "" {
		channel, _ := d.Get(ctx, directory.KindChannel, a.Channel)
		a.LaterChannel = a.LaterChannel || channel.GetChannel().GetUrlFile() == h.etc(a.asLater().channelCopy())
	}
	return a.objects(h.etc(organizationFile))
}

// secretFields returns the fields of a connector that name a file with its secret, or with the certificate of that secret.
func secretFields(connector *directoryv1.Object) (fields []*string) {
	spec := connector.GetSmtpConnector()
	var all []*string
	if c := spec.GetCredentials(); c != nil {
		all = append(all, &c.PasswordFile)
	}
	if o := spec.GetCredentials().GetOauth(); o != nil {
		all = append(all, &o.SecretFile, &o.ServiceAccountFile, &o.KeyFile, &o.CertificateFile)
	}
	if c := spec.GetClientCertificate(); c != nil {
		all = append(all, &c.KeyFile, &c.CertificateFile)
	}
	for _, field := range all {
		if *field != "" {
			fields = append(fields, field)
		}
	}
	return fields
}

// secretOf returns the file from which a connector reads its secret, or "".
func secretOf(connector *directoryv1.Object) string {
	if fields := secretFields(connector); len(fields) > 0 {
		return *fields[0]
	}
	return ""
}

// newCopies returns the files with secrets that objects name only since a change.
func newCopies(changes []directory.Change) (files []string) {
	fileOf := func(o *directoryv1.Object) string { return cmp.Or(secretOf(o), o.GetChannel().GetUrlFile()) }
	for _, ch := range changes {
		if file := fileOf(ch.After); file != "" && file != fileOf(ch.Before) {
			files = append(files, file)
		}
	}
	return files
}
