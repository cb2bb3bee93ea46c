package setup

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/postroad/postroad/cmd/contexts"
	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/cluster/issuer"
	"github.com/postroad/postroad/node/cluster/member"
	"github.com/postroad/postroad/node/cluster/trust"
	"github.com/postroad/postroad/node/cluster/trustsync"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/safefile"
)

// passwordFile has the password of the first mailbox. Printed, it would end up in a container's log.
const passwordFile = "first-password"

// Init makes this host the first of a new organisation. Empty answers are asked for, or get their defaults.
func Init(ctx context.Context, h *Host, a Answers) error {
	release, err := h.open()
	if err != nil {
		return err
	}
	defer release()
	p, err := h.readProgress()
	if err == nil {
		err = h.chooseFile(p)
	}
	if err == nil && h.Foreground && p.replacedByRecovery() {
		err = h.resumeAsFirst(ctx, &p, a)
	}
	switch {
	case err != nil:
		return err
	case p.Recovering:
		return h.unfinishedRecovery()
	case p.Init == nil && p.Server != "":
		return fmt.Errorf("this host has joined the organisation %s as %s; 'postroad join' starts it. %s", p.Organization, p.Server, h.anew())
	case p.Init != nil && h.inImage:
		a = h.takeFlags(a, *p.Init)
	case p.Init != nil:
		if err := a.agrees(*p.Init); err != nil {
			return fmt.Errorf("%w. %s", err, h.anew())
		}
		a = *p.Init
	default:
		if err := h.plan(ctx, &a); err != nil {
			return err
		}
		if err := h.writeChannel(a, p); err != nil {
			return err
		}
		p = progress{Organization: a.Organization, Server: a.Server, Init: &a}
		if err := h.writeProgress(p); err != nil {
			return err
		}
	}
	if p.Done {
		if err := h.checkRemains(p); err != nil {
			return err
		}
	}
	h.useOwnName(p)
	h.warnOfGateways(a, container.Gateways())
	return h.run(ctx, func(ctx context.Context, s services) (err error) {
		if p.Done {
			err = h.resume(ctx, s)
		} else {
			err = h.found(ctx, s, p)
		}
		if err == nil {
			p.Done = true
			h.stay(ctx, s, p, a)
		}
		return err
	})
}

// resumeAsFirst lets the command of a lost first host run the host that `postroad recover` has put in its
// place. Without it, nothing would follow the mounted file, whose objects no other means may change.
func (h *Host) resumeAsFirst(ctx context.Context, p *progress, a Answers) error {
	silent := &Host{Out: io.Discard}
	if err := silent.complete(ctx, &a); err != nil {
		return fmt.Errorf("%w; 'postroad recover' has set this host up, so give the flags of the lost host, or start it with 'postroad join'", err)
	}
	if a.Organization != p.Organization || a.Server != p.Server {
		return fmt.Errorf("'postroad recover' has set this host up as %s of the organisation %s, and the flags are for %s of %s; "+
			"give the flags of the lost host, or start this one with 'postroad join'", p.Server, p.Organization, a.Server, a.Organization)
	}
	if err := h.writeChannel(a, *p); err != nil {
		return err
	}
	p.Init = &a
	return h.writeProgress(*p)
}

// plan completes the answers, and checks all that can be checked before anything is written.
func (h *Host) plan(ctx context.Context, a *Answers) error {
	// The ports come first, so that nobody answers the questions in vain.
	if err := checkPorts(append(nodePorts(), portSubmission, portEtcd, portEtcdPeers)); err != nil {
		return err
	}
	if err := h.complete(ctx, a); err != nil {
		return err
	}
	a.RepairsLineEnds = true
	if _, err := h.firstObjects(*a); err != nil {
		return err
	}
	return errors.Join(a.checkNames(ctx, h.inImage), a.checkACMEPort(), checkContexts())
}

// found takes the steps of a first run, or those that an earlier run has left.
func (h *Host) found(ctx context.Context, s services, p progress) error {
	a := *p.Init
	if err := h.makeFolders(true); err != nil {
		return err
	}
	ca, record, err := h.certify(a)
	if err != nil {
		return err
	}
	h.say("Made the certificate authority in %s, and this host's certificates.", h.etc("ca"))
	admin, path, err := h.saveContext(ca, a)
	if err != nil {
		return err
	}
	if err := h.configure(a); err != nil {
		return err
	}
	h.say("Wrote node.yaml, etcd.env and %s in %s.", organizationFile, h.etc())

	if err := member.AllowFounding(h.etcdData()); err != nil {
		return err
	}
	if err := s.start(ctx, etcdService); err != nil {
		return err
	}
	if err := h.load(ctx, s, a, admin, record); err != nil {
		return err
	}
	h.say("Started etcd, and loaded the organisation %s.", a.Organization)
	if err := s.start(ctx, nodeService); err != nil {
		return err
	}
	if err := h.awaitNode(ctx, s); err != nil {
		return err
	}
	h.say("Started the node %s.", a.Server)

	h.env = []string{contexts.PathVariable + "=" + path, "POSTROAD_CONTEXT=" + admin.Name}
	if err := h.advise(ctx, a); err != nil {
		return err
	}
	if err := h.startBackups(ctx, a, ca, admin); err != nil {
		return err
	}
	p.Done = true
	if err := h.writeProgress(p); err != nil {
		return err
	}
	if a.AwaitsProvider() && !h.follows() {
		// Doctor would only repeat that the connector is disabled.
		h.warnOfOtherMTA(ctx)
		h.say("\nThe host is set up. Mail waits in its queue until you have applied the connector to your provider.")
		return nil
	}
	h.doctor(ctx)
	return nil
}

// advise prints the DNS records, for which it makes the DKIM key, and the next steps.
func (h *Host) advise(ctx context.Context, a Answers) error {
	var keys []*directoryv1.KeyStatus
	if !a.AwaitsProvider() {
		var err error
		if keys, err = h.makeKeys(ctx); err != nil {
			return err
		}
		h.say("Made a DKIM key.")
	}
	h.say("\nPublish these DNS records:\n")
	addresses, others := a.addresses(ctx)
	if err := a.printRecords(h.Out, addresses, others, keys, a.published(ctx)); err != nil {
		return err
	}
	h.say("\nWhat to do next:")
	if a.AwaitsProvider() && h.follows() {
		h.say("- Put the SMTPConnector internet for your provider into %s, unless it is there. Mail waits without it.", h.File)
	} else if a.AwaitsProvider() {
		h.say("- Replace the disabled SMTPConnector internet with one for your provider, and run 'postroadctl "+
			"doctor'.\n  Your routing group is %s, and this server is %s.", a.Group, a.Server)
	} else {
		h.say("- When the DKIM record is in DNS, run 'postroadctl dkim publish'. Mail is not signed until then.")
		h.say("  'postroadctl dkim list' prints that record for a provider's web form.")
	}
	if a.Type == TypeInternet {
		h.say("- The mailbox %s@%s signs in on port 587 as %[1]s, with the password in %[3]s.", a.Admin, a.Domain, h.etc(passwordFile))
	} else {
		h.say("- /usr/share/doc/postroad/printers.md has the steps for Microsoft 365, Google and Amazon SES, and for your devices.")
	}
	if a.Type == TypeRelay && a.RelayNetworks == "" {
		h.say("- No device may relay yet. Allow each one with 'postroadctl device allow NAME ADDRESS', or on the console's page Devices.")
	}
	if a.ACME != "" {
		h.say("- The public certificate arrives when %s is in DNS and the authority can reach port 80. 'postroadctl doctor' shows the state of the order.",
			a.Hostname)
	}
	if h.follows() { // the CA stays, because it renews the certificate that applies the file
		h.say("- To change a setting, edit %s.", h.File)
	} else {
		h.say("- Move %s to a safe place off this host. Anybody who has it can make administrators.", h.etc("ca"))
		h.say("- To change a setting, run 'postroadctl edit KIND NAME'. %s only records the first configuration.", h.etc(organizationFile))
	}
	h.say("- To add a host, run 'postroadctl node add NAME --group GROUP'.")
	h.tryChannel(ctx, a)
	h.showConsole(ctx, a.Address, a.Admin)
	return nil
}

// makeKeys makes a DKIM key, unless an earlier run has, and returns the keys.
func (h *Host) makeKeys(ctx context.Context) ([]*directoryv1.KeyStatus, error) {
	var answer []byte
	for _, verb := range []string{"create", "list"} {
		var said bytes.Buffer
		cmd := h.postroadctl(ctx, "dkim", verb, "--output", "json")
		cmd.Stdout, cmd.Stderr = nil, &said
		var err error
		if answer, err = cmd.Output(); err != nil {
			return nil, fmt.Errorf("postroadctl dkim %s: %w: %s", verb, err, bytes.TrimSpace(said.Bytes()))
		}
	}
	var list directoryv1.ListKeysResponse
	err := protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(answer, &list)
	return list.GetKeys(), err
}

// certify makes the CA, the host authority and the certificates of the node and the member.
func (h *Host) certify(a Answers) (*trust.Authority, trust.Record, error) {
	ca, err := h.authority(a.Organization)
	if err != nil {
		return nil, trust.Record{}, err
	}
	hosts := []string{a.Hostname}
	if a.Address != "" {
		hosts = append(hosts, a.Address)
	}
	record, err := issuer.Found(ca, a.Server, hosts, hosts, h.place(true), time.Now())
	if err != nil {
		return nil, trust.Record{}, err
	}
	return ca, record, h.handOverCertificates(true)
}

// authority opens the CA, or makes it if the host has no certificates yet.
func (h *Host) authority(organization string) (*trust.Authority, error) {
	folder := h.etc("ca")
	switch {
	case !vacant(folder):
	case exists(h.etc("ca.crt")):
		return nil, fmt.Errorf("%s is missing, and is needed until the setup is complete; put it back", folder)
	case exists(folder): // a volume, which keeps the key apart from the host
		if err := os.Chmod(folder, 0o700); err != nil {
			return nil, err
		}
	}
	return trust.OpenAuthority(folder, organization, time.Now())
}

// configure writes the files of the first host that are missing.
func (h *Host) configure(a Answers) error {
	text, err := a.organization(h.etc(organizationFile))
	if err != nil {
		return err
	}
	secrets := map[string][]byte{organizationFile: text}
	if a.Type == TypeInternet {
		secrets[passwordFile] = []byte(rand.Text() + "\n")
	}
	for name, content := range secrets {
		if !exists(h.etc(name)) {
			if err := safefile.Write(h.etc(name), content, 0o600); err != nil {
				return err
			}
		}
	}
	// The member announces addresses that other hosts can reach, so that etcd can grow later.
	if err := h.writeEtcdFlags("--name", a.Server, "--client", a.At(portEtcd), "--peer", a.At(portEtcdPeers)); err != nil {
		return err
	}
	return h.writeNodeConfig(a.Organization, a.Server, []string{"https://" + a.At(portEtcd)})
}

// objectsToLoad prefers the written organisation file to the answers, because it may have been corrected after a failure.
func (h *Host) objectsToLoad(a Answers) ([]*directoryv1.Object, error) {
	if h.follows() {
		return h.firstObjects(a)
	}
	objs, _, err := document.DecodeFiles([]string{h.etc(organizationFile)}, nil)
	if err != nil {
		return nil, err
	}
	return a.withPlaceholder(objs)
}

// load writes the trust record and the organisation file into etcd, unless etcd has an organisation.
func (h *Host) load(ctx context.Context, s services, a Answers, admin contexts.Context, record trust.Record) error {
	objs, err := h.objectsToLoad(a)
	if err != nil {
		return err
	}
	if a.Type == TypeInternet {
		password, err := os.ReadFile(h.etc(passwordFile))
		if err != nil {
			return err
		}
		objs = append(objs, &directoryv1.Object{
			Metadata: &directoryv1.Metadata{Name: a.Admin},
			Spec:     &directoryv1.Object_Account{Account: &directoryv1.Account{Password: strings.TrimSpace(string(password))}},
		})
	}
	ctx = context.WithValue(ctx, directory.AuthorKey{}, directory.Author{Who: a.Admin, Command: "postroad init"})
	d, err := h.connect(ctx, a, admin)
	if err != nil {
		return err
	}
	defer d.Close()
	var origin *directoryv1.BackupOrigin
	if err := await(ctx, func(ctx context.Context) (err error) {
		origin, err = d.Origin(ctx)
		return err
	}); err != nil {
		return fmt.Errorf("etcd does not answer at %s: %w; its log is %s", a.At(portEtcd), err, s.log(etcdService))
	}
	if err := trustsync.Add(ctx, d, record); err != nil || origin.GetIdentity() != "" {
		return err
	}
	_, _, _, err = d.Apply(ctx, objs, false)
	return err
}
