package setup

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

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/safefile"
)

// trialLimit bounds the test of a sign-in. It is only a safety net, because each step has the timeout that mail has.
const trialLimit = 15 * time.Minute

// reconfigureCommand names the command in the log of changes.
const reconfigureCommand = "postroad reconfigure"

// ReconfigureOptions are the flags of `postroad reconfigure` that are not settings.
type ReconfigureOptions struct {
	// Overwrite replaces values that were set by other means.
	Overwrite bool
	// Force makes the change even if queued mail would lose its route.
	Force bool
	// DryRun tests and shows the change without making it.
	DryRun bool
	// onlyFile is the copy that a further run of init renews. Its flags may be outdated, so its secret must go nowhere else.
	onlyFile string
}

// reconfigurer is one run of [Reconfigure].
type reconfigurer struct {
	*Host
	options  ReconfigureOptions
	progress progress
	store    store
	// renewed are the files that get a new secret under their old name.
	renewed []string
	// tested are the connectors that have passed the test.
	tested []*directoryv1.Object
}

// Reconfigure changes what the flags of `postroad init` have set up. A flag that is left out keeps its value.
// It tests a new provider or secret first, and changes nothing if that fails.
func Reconfigure(ctx context.Context, h *Host, given Answers, options ReconfigureOptions) error {
	r := &reconfigurer{Host: h, options: options}
	release, err := r.begin(given)
	if err != nil {
		return err
	}
	defer release()
	onlySecret := given == Answers{ProviderSecretFile: given.ProviderSecretFile} && given.ProviderSecretFile != none
	if onlySecret {
		err = r.followSecret(ctx, given.ProviderSecretFile)
	}
	if !onlySecret || errors.Is(err, errOtherKind) && r.progress.Init != nil {
		err = r.followFlags(ctx, given)
	}
	if refusal, ok := errors.AsType[*conflictError](err); ok {
		return fmt.Errorf("nothing was changed, because that would undo somebody's change:\n%w\nTo give that change up, add --overwrite", refusal)
	}
	return err
}

// begin finds a host that is set up, and keeps a second run out. It does not take the lock of init, which may run the services.
func (r *reconfigurer) begin(given Answers) (release func(), err error) {
	r.beside = true
	if _, err := r.open(); err != nil {
		return nil, err
	}
	if r.inImage {
		return nil, errors.New("a container follows its variables and its mounted secret; change those, as containers.md in the manual describes")
	}
	if given == (Answers{}) {
		return nil, errors.New("give the flags to change, such as --provider-secret-file FILE; 'postroad reconfigure --help' lists them")
	}
	lock, err := os.Open(r.etc("node.yaml"))
	if err != nil {
		return nil, fmt.Errorf("%w; run this command as root, on a host that 'postroad init' or 'postroad join' has set up", err)
	}
	if unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		err = errors.New("another 'postroad reconfigure' runs on this host; wait for its end")
	} else if Made(r.etc()) {
		r.progress, err = r.readProgress()
	}
	if err == nil && !r.progress.Done {
		err = errors.New("neither 'postroad init' nor 'postroad join' has finished on this host; run that command first, or use 'postroadctl patch'")
	}
	if err != nil {
		lock.Close()
		return nil, err
	}
	r.File = r.progress.File
	return func() { lock.Close() }, nil
}

// followFlags changes the objects, which takes the first host's answers and its administrator.
func (r *reconfigurer) followFlags(ctx context.Context, given Answers) (err error) {
	if r.progress.Init == nil {
		return errors.New("this host has no record of the flags of 'postroad init', so only --" + secretFlag + " works here; " +
			"run the command on the first host, or use 'postroadctl patch'")
	}
	now := *r.progress.Init
	if r.store, err = newFounder(r.Host).openAsAdministrator(ctx, now); errors.Is(err, errNoContext) {
		return fmt.Errorf("%w; import one with 'postroadctl context import', or use 'postroadctl patch' where you have one", err)
	} else if err != nil {
		return err
	}
	defer r.store.Close()
	if now.ACME == "" {
		if agreed, _ := yesOrEmpty(given.ACME); agreed != "" {
			if err := given.checkACMEPort(); err != nil {
				return err
			}
		}
	}
	given.restatesProvider = given.ProviderSecretFile != ""
	r.progress.First = cmp.Or(r.progress.First, &now)
	conn, err := r.dialNode(now, r.progress.Server)
	if err != nil {
		return err
	}
	defer conn.Close()
	c := change{host: r.Host, store: r.store, progress: &r.progress, command: reconfigureCommand, test: r.test, typed: given,
		overwrite: r.options.Overwrite, dryRun: r.options.DryRun, review: &reviewer{host: r.Host, store: r.store, conn: conn, options: r.options}}
	changes, err := c.follow(ctx, given)
	if err != nil {
		if r.progress.Pending != nil {
			return fmt.Errorf("%w; the change is made wholly or not at all, so run the command again", err)
		}
		return err
	}
	if r.options.DryRun {
		r.say(dryRunEnd)
		return nil
	}
	c.review.adviseOfUndo(changes)
	if given.ChannelURLFile != "" {
		r.renewed = append(r.renewed, r.etc(r.progress.Init.channelCopy()))
	}
	if len(changes)+len(r.renewed) == 0 {
		r.say("No changes.")
		return nil
	}
	for _, path := range r.renewed {
		r.say("Wrote %s.", path)
	}
	if given.ProviderSecretFile != "" {
		r.remindOfExpiry()
	}
	r.finish(ctx, changes)
	return nil
}

const dryRunEnd = "Nothing was changed (dry run)."

var errOtherKind = errors.New("--" + secretFlag + ": the connector authenticates with another kind of secret, or with none; run the command on the first host")

// followSecret changes no object, so it needs no administrator, and works on a host that has joined.
func (r *reconfigurer) followSecret(ctx context.Context, file string) error {
	d, err := (&joiner{Host: r.Host, progress: r.progress}).openEtcd(ctx)
	if err != nil {
		return err
	}
	defer d.Close()
	r.store = d
	return r.replaceSecret(ctx, file)
}

// replaceSecret writes the file from which this host reads its provider's secret, whoever has set the connectors up.
func (r *reconfigurer) replaceSecret(ctx context.Context, file string) error {
	conf, err := configurationWith(ctx, r.store)
	if err != nil {
		return fmt.Errorf("nothing was changed, because the connectors cannot be read: %w; write the secret into the file that your connector names", err)
	}
	connector, err := providerConnector(conf, r.progress.Server)
	if only := r.options.onlyFile; only != "" && secretOf(connector) != only {
		r.say("The file of --%s was not used, because SMTPConnector/%s no longer reads %s on this host. To replace a secret, run '%s'.",
			secretFlag, connectorName, only, reconfigureCommand)
		return nil
	}
	if errors.Is(err, errNoProvider) { // The command is meant to run on every relay.
		r.say("No changes, because %v.", err)
		return nil
	} else if err != nil {
		return err
	}
	a := signInOf(connector)
	kind := a.SecretKind
	a.ProviderSecretFile = file
	if kind != "" {
		if err := takeAll(a.secretQuestion()); err != nil {
			return err
		}
	}
	switch fits := kind != "" && a.SecretKind == kind; {
	case !fits && directory.KeyOf(connector).Name == connectorName:
		return errOtherKind
	case !fits:
		return fmt.Errorf("--%s: %s authenticates with another kind of secret; give a file of that kind, or change the connector with 'postroadctl patch'",
			secretFlag, directory.KeyOf(connector))
	}
	path := secretOf(connector)
	fields := secretFields(connector)
	inTwoFiles := kind == secretCertificate && *fields[len(fields)-1] != path
	// The configuration must not make root write anywhere else, or over a file of the node.
	if filepath.Dir(path) != r.etc() || filepath.Ext(path) != ".secret" || inTwoFiles {
		return fmt.Errorf("%s reads %s, and this command replaces only a single file that is in %s and ends in .secret; "+
			"replace the file yourself, and run 'postroadctl doctor'", directory.KeyOf(connector), path, r.etc())
	}
	if err := r.test(ctx, connector, map[string]string{filepath.Base(path): a.providerSecret}); err != nil {
		return err
	}
	if r.options.DryRun {
		r.say(dryRunEnd)
		return nil
	}
	if err := r.install(path, a.providerSecret); err != nil {
		return err
	}
	r.remindOfExpiry()
	r.finish(ctx, nil)
	return nil
}

// install writes a secret that has passed the test. If the file has that secret already, it only gets its owner and mode,
// because root has made the test, and the node may have no access to a copy by hand.
func (r *reconfigurer) install(path, secret string) error {
	old, _ := os.ReadFile(path) // A file that cannot be read is replaced.
	if info, err := os.Lstat(path); string(old) == secret && err == nil {
		r.say("No changes. %s already has this secret.", path)
		if info.Mode().IsRegular() { // The target of a link belongs to somebody else.
			return r.share(path)
		}
		return nil
	}
	if err := r.write(filepath.Base(path), []byte(secret)); err != nil {
		return err
	}
	r.say("Replaced %s.", path)
	return nil
}

// remindOfExpiry explains why a new secret does not end the finding about the old one. The date is kept, because
// other hosts may still have the old secret, and because without a date nobody would be warned next time.
func (r *reconfigurer) remindOfExpiry() {
	for _, connector := range r.tested {
		if day := connector.GetSmtpConnector().GetCredentials().GetExpires(); day != "" {
			r.say("The connector still has the expiry date %s, because Postroad cannot read that date from a secret.\n"+
				"'postroadctl doctor' and alerts use it until you set the date of the new secret:\n  %s",
				day, directory.PatchCommand(directory.KeyOf(connector), "credentials.expires=YYYY-MM-DD"))
		}
	}
}

// signInOf returns as much of the answers as it takes to tell which secret fits a stored connector.
func signInOf(connector *directoryv1.Object) Answers {
	spec := connector.GetSmtpConnector()
	oauth := spec.GetCredentials().GetOauth()
	a := Answers{Provider: written(connector, "preset"), SmartHost: "[smart.host]:25", ProviderTenant: oauth.GetTenant()}
	switch {
	case oauth.GetServiceAccountFile() != "":
		a.SecretKind = secretGoogleKey
	case oauth.GetSecretFile() != "" || spec.GetCredentials().GetPasswordFile() != "":
		a.SecretKind = secretPassword
	case secretOf(connector) != "":
		a.SecretKind = secretCertificate
	}
	return a
}

// test signs in as the node would with a connector. A new secret must also work for the other connectors of this host that
// read its file. It lies in a file of its own meanwhile, so the node goes on with the old one.
func (r *reconfigurer) test(ctx context.Context, connector *directoryv1.Object, secrets map[string]string) error {
	path := secretOf(connector)
	text, isNew := secrets[filepath.Base(path)]
	if !isNew {
		return r.authenticate(ctx, connector)
	}
	conf, err := configurationWith(ctx, r.store, connector)
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(connectorsReading(conf, conf.FilesNeededBy(r.progress.Server)), func(o *directoryv1.Object) bool {
		return secretOf(o) != path || directory.KeyOf(o) == directory.KeyOf(connector)
	})
	trial := r.etc(trialFile)
	if err := safefile.Write(trial, []byte(text), 0o600); err != nil {
		return err
	}
	defer os.Remove(trial)
	if err := r.authenticate(ctx, withSecretIn(connector, trial)); err != nil {
		return err
	}
	for _, other := range others {
		if err := r.authenticate(ctx, withSecretIn(other, trial)); err != nil {
			return fmt.Errorf("%w.\nIf %s needs another secret, give it a file of its own. If its host is down, disable it first", err, directory.KeyOf(other))
		}
	}
	r.renewed = append(r.renewed, path)
	return nil
}

const trialFile = "trial.secret"

// withSecretIn returns a copy of a connector that reads its secret from another file.
func withSecretIn(connector *directoryv1.Object, file string) *directoryv1.Object {
	path := secretOf(connector)
	connector = proto.CloneOf(connector)
	for _, field := range secretFields(connector) {
		if *field == path {
			*field = file
		}
	}
	return connector
}

// authenticate tests one connector, even if it is disabled or drained.
func (r *reconfigurer) authenticate(ctx context.Context, connector *directoryv1.Object) error {
	connector = proto.CloneOf(connector)
	key, spec := directory.KeyOf(connector), connector.GetSmtpConnector()
	name := cmp.Or(written(connector, "preset"), strings.Join(spec.GetSmartHosts(), ", "))
	if name == "" {
		if secretOf(connector) != "" {
			r.say("The secret was not tested, because %s has no smart host.", key)
		}
		return nil
	}
	if key.Name != connectorName {
		name += " (" + key.String() + ")"
	}
	spec.Disabled = false
	spec.Drain = directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED
	conf, err := configurationWith(ctx, r.store, connector)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, trialLimit)
	defer cancel()
	tried := make(chan error, 1)
	go func() { tried <- node.TryConnector(ctx, conf, r.progress.Server, key.Name) }()
	select {
	case err = <-tried:
	case <-time.After(quietWait):
		r.say("%s", stillWaiting)
		err = <-tried
	}
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("nothing was changed, because there is no answer yet from %s; run the command again", name)
	}
	if err != nil {
		return fmt.Errorf("nothing was changed, because the test of %s has failed:\n%s\n"+
			"Correct the flags or the secret, and run the command again. If the node has HTTPS_PROXY, give this command that variable too",
			name, strings.ReplaceAll(err.Error(), r.etc(trialFile), "the file of --"+secretFlag))
	}
	r.tested = append(r.tested, connector)
	if user := spec.GetCredentials().GetUser(); user != "" {
		r.say("Authenticated to %s as %s. Send a test message to check that the account may send.", name, user)
	} else {
		r.say("Connected to %s. Send a test message to an address outside your domain to check that it relays for this host.", name)
	}
	return nil
}

// configurationWith returns the stored configuration with some objects replaced.
func configurationWith(ctx context.Context, d store, replaced ...*directoryv1.Object) (*directory.Configuration, error) {
	objs, err := readConfigured(ctx, d)
	if err != nil {
		return nil, err
	}
	return directory.NewConfiguration(0, overlay(objs, replaced))
}

// readConfigured returns all stored objects except the recipients.
func readConfigured(ctx context.Context, d store) (objs []*directoryv1.Object, err error) {
	for _, kind := range slices.DeleteFunc(directory.Kinds(), func(k string) bool { return k == directory.KindRecipient }) {
		if _, err := d.Read(ctx, kind, 0, func(page []*directoryv1.Object, _ int64) error {
			objs = append(objs, page...)
			return nil
		}); err != nil {
			return nil, err
		}
	}
	return objs, nil
}

// finish lets waiting mail leave, and says what the other hosts need.
func (r *reconfigurer) finish(ctx context.Context, changes []directory.Change) {
	connectors := []string{connectorName}
	for _, o := range r.tested {
		if name := directory.KeyOf(o).Name; name != connectorName {
			connectors = append(connectors, name)
		}
	}
	newCtlRunner(r.Host).retry(ctx, connectors...)
	r.adviseOtherHosts(ctx, r.store, r.progress.Server, changes, r.renewed...)
}
