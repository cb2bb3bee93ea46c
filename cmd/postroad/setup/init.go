package setup

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/postroad/postroad/cmd/contexts"
	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/authority/issuer"
	"github.com/postroad/postroad/node/authority/member"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trustsync"
	"github.com/postroad/postroad/node/review"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/safefile"
)

// passwordFile has the password of the first mailbox. Printed, it would end up in a container's log.
const passwordFile = "first-password"

// founder is one run of [Init]. It founds the organisation on its first host, and starts that host again later.
type founder struct {
	*Host
	ctl *ctlRunner
	// newSecretFile is the file of a further run that is newer than the copy and differs from it, or empty.
	newSecretFile string
}

// newFounder returns the founder for a host.
func newFounder(h *Host) *founder { return &founder{Host: h, ctl: newCtlRunner(h)} }

// Init makes this host the first of a new organisation. Empty answers are asked for, or get their defaults.
func Init(ctx context.Context, h *Host, a Answers) error {
	h.warnOfStrays()
	release, err := h.open()
	if err != nil {
		return err
	}
	defer release()
	f := newFounder(h)
	given := a
	p, err := h.readProgress()
	if err == nil {
		err = f.chooseFile(p)
	}
	if err == nil && h.Foreground && p.replacedByRecovery() {
		err = f.resumeAsFirst(ctx, &p, a)
	}
	switch {
	case err != nil:
		return err
	case p.Recovering:
		return h.unfinishedRecovery()
	case p.Init == nil && p.Server != "":
		return fmt.Errorf("this host has joined the organisation %s as %s; 'postroad join' starts it. %s", p.Organization, p.Server, h.anew())
	case p.Init != nil && h.inImage:
		a = f.restartContainer(*p.Init, given)
	case p.Init != nil:
		if err := f.repeat(p, given); err != nil {
			return err
		}
		a = *p.Init
	default:
		if err := f.plan(ctx, &a); err != nil {
			return err
		}
		if err := f.writeSecrets(&a, p); err != nil {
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
	h.reportStrays()
	h.warnOfType(given, *p.Init)
	f.warnOfGateways(a, container.Gateways())
	return launch(ctx, h, func(ctx context.Context, l launcher) (err error) {
		if p.Done {
			err = f.resume(ctx, l, *p.Init)
		} else {
			err = f.found(ctx, l, p)
		}
		if err == nil {
			p.Done = true
			f.stay(ctx, l, p, given)
		}
		return err
	})
}

// restartContainer gives the node its renewed secrets before it starts, and returns the answers that the flags ask for.
// The follower makes the change and reports a refusal. A container that ended instead would take no mail at all.
func (f *founder) restartContainer(now, given Answers) Answers {
	_, _ = f.renewCopies(now, given)
	next, err := now.revised(given, f.describesAll(given, now))
	if err == nil {
		f.tellOfOmissions(now, given, next)
	}
	return next
}

// repeat checks the flags of a further run outside a container, and takes a corrected secret. The original may have been
// deleted since, or the copy may have been replaced, and then the copy stays.
func (f *founder) repeat(p progress, given Answers) error {
	now := *p.Init
	if err := given.agrees(now); err != nil {
		if p.First != nil && given.agrees(*p.First) == nil {
			return nil
		}
		if p.Done { // A wrong flag is no reason to give up a working host.
			return err
		}
		return fmt.Errorf("%w. %s", err, f.anew())
	}
	original, gone := os.Stat(given.ProviderSecretFile)
	copied, noCopy := os.Stat(f.etc(now.secretFile()))
	outdated := noCopy == nil && (gone != nil || !original.ModTime().After(copied.ModTime()))
	if given.ProviderSecretFile == "" || outdated {
		return nil
	}
	next, err := now.revised(Answers{ProviderSecretFile: given.ProviderSecretFile}, false)
	if err == nil && next.identity() != now.identity() {
		err = fmt.Errorf("--%s: an earlier run has set this host up with another kind of secret or with none, and nothing is overwritten; "+
			"leave the flag out, and give it to 'postroad reconfigure' when the host runs", secretFlag)
	}
	if err != nil {
		return err
	}
	if p.Done && !f.Foreground {
		// The test needs the provider and etcd's quorum, which a file with only a newer time must not.
		if old, _ := os.ReadFile(f.etc(now.secretFile())); string(old) != next.providerSecret {
			f.newSecretFile = given.ProviderSecretFile
		}
		return nil
	}
	changed, err := f.writeCopies(next.copies())
	if changed && err == nil && p.Done { // A supervisor starts the host, which must not depend on the provider.
		f.say("Replaced %s with the newer file of --%s, without a test. Check it with 'postroadctl doctor'.", f.etc(now.secretFile()), secretFlag)
	}
	return err
}

// resume starts a host that was set up before. Its secret may work, so a newer one must pass the test of reconfigure.
func (f *founder) resume(ctx context.Context, l launcher, now Answers) error {
	if f.newSecretFile != "" {
		if err := l.startAll(ctx); err != nil {
			return err
		}
		if _, err := l.awaitNode(ctx); err != nil {
			return err
		}
		options := ReconfigureOptions{onlyFile: f.etc(now.secretFile())}
		if err := Reconfigure(ctx, f.Host, Answers{ProviderSecretFile: f.newSecretFile}, options); err != nil {
			return err
		}
	}
	return l.resume(ctx)
}

// resumeAsFirst lets the command of a lost first host run the host that `postroad recover` has put in its
// place. Without it, nothing would follow the mounted file, whose objects no other means may change.
func (f *founder) resumeAsFirst(ctx context.Context, p *progress, a Answers) error {
	silent := prompter{out: io.Discard}
	if err := silent.complete(ctx, &a); err != nil {
		return fmt.Errorf("%w; 'postroad recover' has set this host up, so give the flags of the lost host, or start it with 'postroad join'", err)
	}
	if a.Organization != p.Organization || a.Server != p.Server {
		return fmt.Errorf("'postroad recover' has set this host up as %s of the organisation %s, and the flags are for %s of %s; "+
			"give the flags of the lost host, or start this one with 'postroad join'", p.Server, p.Organization, a.Server, a.Organization)
	}
	a.takeRecoveredDefaults()
	// The restored objects name these copies if the lost host had changed its sign-in or its channel.
	if _, err := f.writeCopies(a.asLater().copies()); err != nil {
		return err
	}
	// The flags' secrets replace those that came from the backup, which may be older.
	if _, err := f.writeCopies(a.copies()); err != nil {
		return err
	}
	a = a.withoutSecrets()
	p.Init = &a
	return f.writeProgress(*p)
}

// writeSecrets stores the secrets before the answers, which do not hold them.
func (f *founder) writeSecrets(a *Answers, p progress) error {
	read := *a
	*a = a.withoutSecrets()
	if err := f.writeChannel(read, p); err != nil || read.providerSecret == "" {
		return err
	}
	// In a container, a folder with other files than setup.json would be taken for the user's own.
	if err := f.writeProgress(p); err != nil {
		return err
	}
	_, err := f.writeCopies(read.copies())
	return err
}

// FirstStart tells the user of a container that has no configuration what to do.
const FirstStart = `To set up a relay, give the container the command init and your settings:

  docker run -d --name relay -p 25:25 -v postroad:/var/lib/postroad \
      --log-driver json-file --log-opt max-size=50m --log-opt max-file=5 \
      -e POSTROAD_DOMAIN=example.com -e POSTROAD_HOSTNAME=relay.example.com -e POSTROAD_ADMIN=ada \
      -e POSTROAD_PROVIDER=google-relay -e POSTROAD_SENDER=devices@example.com \
      -e POSTROAD_RELAY_NETWORKS=10.1.0.0/16 IMAGE init

'docker run --rm IMAGE init --help' lists all settings and providers. With 'docker run -it', init asks for them.
To add this host to an organisation, use the command join`

// plan completes the answers, and checks all that can be checked before anything is written.
func (f *founder) plan(ctx context.Context, a *Answers) error {
	if f.inImage && f.Terminal == nil && a.Domain == "" {
		return errors.New("--domain: a value is required. " + FirstStart)
	}
	// The ports come first, so that nobody answers the questions in vain. Only a file can move the listeners.
	ports := firstPorts()
	if !f.follows() {
		ports = append([]string{portSMTP, portSubmission}, ports...)
	}
	if err := checkPorts(ports); err != nil {
		return err
	}
	if err := newPrompter(f.Host).complete(ctx, a); err != nil {
		return err
	}
	a.takeNewDefaults()
	objs, err := f.firstObjects(*a)
	if err != nil {
		return err
	}
	if err := checkPorts(listenerPorts(objs, a.Server)); err != nil {
		return err
	}
	return errors.Join(a.checkNames(ctx, f.inImage), a.checkACMEPort(), checkContexts())
}

// found takes the steps of a first run, or those that an earlier run has left.
func (f *founder) found(ctx context.Context, l launcher, p progress) error {
	a := *p.Init
	step := f.say
	if a.Type == TypeRelay { // whose administrator need not know its parts
		f.say("Setting up the relay %s.", a.Hostname)
		step = func(string, ...any) {}
	}
	if err := f.makeFolders(true); err != nil {
		return err
	}
	ca, record, err := f.certify(a)
	if err != nil {
		return err
	}
	step("Created the certificate authority in %s, and this host's certificates.", f.etc("ca"))
	admin, path, err := contextSaver{host: f.Host}.save(ca, a)
	if err != nil {
		return err
	}
	if err := f.configure(a); err != nil {
		return err
	}
	step("Wrote node.yaml, etcd.env and %s in %s.", organizationFile, f.etc())

	if err := member.AllowFounding(f.etcdData()); err != nil {
		return err
	}
	if err := l.start(ctx, etcdService); err != nil {
		return err
	}
	if err := f.load(ctx, l, a, admin, record); err != nil {
		return err
	}
	step("Started etcd, and loaded the organisation %s.", a.Organization)
	if err := l.start(ctx, nodeService); err != nil {
		return err
	}
	if err := l.awaitListener(ctx); err != nil {
		return err
	}
	f.say("Started the node %s.", a.Server)

	f.ctl.useContext(path, admin.Name)
	if err := f.advise(ctx, a); err != nil {
		return err
	}
	if err := f.startBackups(ctx, a, ca, admin); err != nil {
		return err
	}
	p.Done = true
	p.File = f.File
	if err := f.writeProgress(p); err != nil {
		return err
	}
	if a.Type == TypeRelay {
		f.finishRelay(ctx, a)
	} else {
		f.ctl.doctor(ctx)
	}
	return nil
}

// advise prints the DNS records, for which it makes the DKIM key, and the next steps.
func (f *founder) advise(ctx context.Context, a Answers) error {
	if a.Type == TypeRelay {
		return f.adviseRelay(ctx, a)
	}
	keys, err := f.makeKeys(ctx)
	if err != nil {
		return err
	}
	f.say("Created a DKIM key.")
	f.say("\nPublish these DNS records:\n")
	addresses, others := a.addresses(ctx)
	if err := a.printRecords(f.Out, addresses, others, keys, a.published(ctx)); err != nil {
		return err
	}
	f.say("\nWhat to do next:")
	if needsPublishing(keys) {
		f.say("- When the DKIM record is in DNS, run 'postroadctl dkim publish'. Mail is not signed until then.")
	} else {
		f.say("- Mail is signed as soon as a node finds the DKIM record in DNS.")
	}
	f.say("  'postroadctl dkim list' prints that record for a provider's web form.")
	f.say("- The mailbox %s@%s authenticates on port 587 as %[1]s, with the password in %[3]s.", a.Admin, a.Domain, f.etc(passwordFile))
	f.adviseOfACME(a)
	if f.follows() { // the CA stays, because it renews the certificate that applies the file
		f.say("- To change a setting, edit %s.", f.File)
	} else {
		f.say("- Move %s to a safe place off this host. Anyone who has it can create administrators.", f.etc("ca"))
		f.say("- To change a setting, run 'postroadctl patch KIND NAME FIELD=VALUE'. %s only records the first configuration.", f.etc(organizationFile))
	}
	f.say("- To add a host, run 'postroadctl node add NAME --group GROUP'.")
	f.tryChannel(ctx, a)
	f.ctl.showConsole(ctx, a.Address, a.Admin)
	return nil
}

func (f *founder) adviseOfACME(a Answers) {
	if a.ACME != "" {
		f.say("- The public certificate arrives when %s is in DNS and the authority can reach port 80. 'postroadctl doctor' shows the state of the order.",
			a.Hostname)
	}
}

// makeKeys makes a DKIM key, unless an earlier run has, and returns the keys.
func (f *founder) makeKeys(ctx context.Context) ([]*directoryv1.KeyStatus, error) {
	var answer []byte
	for _, verb := range []string{"create", "list"} {
		var said bytes.Buffer
		cmd := f.ctl.command(ctx, "dkim", verb, "--output", "json")
		cmd.Stdout = nil
		cmd.Stderr = &said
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
func (f *founder) certify(a Answers) (*trust.Authority, trust.Record, error) {
	ca, err := f.authority(a.Organization)
	if err != nil {
		return nil, trust.Record{}, err
	}
	hosts := []string{a.Hostname}
	if a.Address != "" {
		hosts = append(hosts, a.Address)
	}
	record, err := issuer.Found(ca, a.Server, hosts, hosts, f.place(true), time.Now())
	if err != nil {
		return nil, trust.Record{}, err
	}
	return ca, record, f.handOverCertificates(true)
}

// authority opens the CA, or makes it if the host has no certificates yet.
func (f *founder) authority(organization string) (*trust.Authority, error) {
	folder := f.etc("ca")
	switch {
	case !vacant(folder):
	case exists(f.etc("ca.crt")):
		return nil, fmt.Errorf("%s is missing, and is needed until the setup is complete; put it back", folder)
	case exists(folder): // a volume, which keeps the key apart from the host
		if err := os.Chmod(folder, 0o700); err != nil {
			return nil, err
		}
	}
	return trust.OpenAuthority(folder, organization, time.Now())
}

// configure writes the files of the first host that are missing.
func (f *founder) configure(a Answers) error {
	text, err := a.organization(f.etc(organizationFile))
	if err != nil {
		return err
	}
	secrets := map[string][]byte{organizationFile: text}
	if a.Type == TypeInternet {
		secrets[passwordFile] = []byte(rand.Text() + "\n")
	}
	for name, content := range secrets {
		if !exists(f.etc(name)) {
			if err := safefile.Write(f.etc(name), content, 0o600); err != nil {
				return err
			}
		}
	}
	// The member announces addresses that other hosts can reach, so that etcd can grow later.
	if err := f.writeEtcdFlags("--name", a.Server, "--client", a.At(portEtcd), "--peer", a.At(portEtcdPeers)); err != nil {
		return err
	}
	return f.writeNodeConfig(a.Organization, a.Server, []string{"https://" + a.At(portEtcd)})
}

// objectsToLoad prefers the written organisation file to the answers, because it may have been corrected after a failure.
func (f *founder) objectsToLoad(a Answers) ([]*directoryv1.Object, error) {
	if f.follows() {
		return f.firstObjects(a)
	}
	objs, _, err := document.DecodeFiles([]string{f.etc(organizationFile)}, nil)
	if err != nil {
		return nil, err
	}
	return a.withPlaceholder(objs)
}

// load writes the trust record and the organisation file into etcd, unless etcd has an organisation.
func (f *founder) load(ctx context.Context, l launcher, a Answers, admin contexts.Context, record trust.Record) error {
	objs, err := f.objectsToLoad(a)
	if err != nil {
		return err
	}
	if a.Type == TypeInternet {
		password, err := os.ReadFile(f.etc(passwordFile))
		if err != nil {
			return err
		}
		objs = append(objs, &directoryv1.Object{
			Metadata: &directoryv1.Metadata{Name: a.Admin},
			Spec:     &directoryv1.Object_Account{Account: &directoryv1.Account{Password: strings.TrimSpace(string(password))}},
		})
	}
	ctx = context.WithValue(ctx, directory.AuthorKey{}, directory.Author{Who: a.Admin, Command: initCommand})
	d, err := f.connect(ctx, a, admin)
	if err != nil {
		return err
	}
	defer d.Close()
	var origin *directoryv1.BackupOrigin
	if err := await(ctx, func(ctx context.Context) (err error) {
		origin, err = d.Origin(ctx)
		return err
	}); err != nil {
		return fmt.Errorf("etcd does not answer at %s: %w; its log is %s", a.At(portEtcd), err, l.log(etcdService))
	}
	if err := trustsync.Add(ctx, d, record); err != nil || origin.GetIdentity() != "" {
		return err
	}
	return f.storeFirst(ctx, d, a, objs)
}

// storeFirst writes the first configuration, and prints its warnings.
func (f *founder) storeFirst(ctx context.Context, d store, a Answers, objs []*directoryv1.Object) error {
	own := copiesOfMounted(objs)
	warnings := review.First(ctx, objs)
	if _, _, _, err := d.Apply(ctx, objs, false); err != nil {
		return err
	}
	if !f.inImage && !f.follows() { // The administrator has just typed the settings, and gets advice on them afterwards.
		warnings = slices.DeleteFunc(warnings, func(w directory.Problem) bool {
			aboutProvider := w.Kind == directory.KindSMTPConnector // such as a sign-in that the provider is about to end
			return !aboutProvider && !w.Has(directory.CodeSmallSizeLimit) && !w.Has(directory.CodeWideNetworks)
		})
	}
	f.printWarnings(warnings)
	return (&follower{host: f.Host, progress: progress{Init: &a}}).claim(ctx, d, own)
}
