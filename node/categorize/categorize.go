package categorize

import (
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Directory is what the categorizer asks; the catalog of the node. An error
// means that it cannot tell now.
type Directory interface {
	// Config is the present configuration, never nil.
	Config() *directory.Configuration
	// Lookup finds a recipient by any of its addresses (directory.AddressKey).
	Lookup(addressKey string) (*directoryv1.Object, bool, error)
	// RecipientByName finds a recipient by its name.
	RecipientByName(name string) (*directoryv1.Object, bool, error)
	// GroupsOf names the groups that list a recipient themselves, or whose filter it fits.
	GroupsOf(name string) ([]string, error)
	// Fitting names those who fit the filter of a group, always in the same order.
	Fitting(group string) ([]string, error)
	// Revision changes when anything of the directory does.
	Revision() int64
}

// Categorizer resolves recipients for one node. It is safe for many goroutines.
type Categorizer struct {
	// Outdated reports whether the directory is known to lack changes, so that mail for an unknown address has to wait.
	// It may be nil, and is set before the first use.
	Outdated func() bool

	dir   Directory
	self  mail.GUID
	known atomic.Pointer[senders]
}

// New builds the categorizer of the server with the GUID self.
func New(dir Directory, self mail.GUID) *Categorizer { return &Categorizer{dir: dir, self: self} }

// Failure is a recipient that will not get the message.
type Failure struct {
	Recipient int // index into Envelope.Recipients of the RCPT it comes from
	Address   mail.Address
	Original  string // as in mail.Target
	Notify    mail.Notify
	Outcome   mail.Outcome

	tooDeep bool // it has the status of a loop, but nobody behind it has the message
}

// Target is the failure in the form that report writers take.
func (f Failure) Target() mail.Target {
	return mail.Target{Address: f.Address, Original: f.Original, Recipient: f.Recipient, Notify: f.Notify}
}

// Result is what became of an envelope's recipients. Each of them led to at
// least one target, list or failure, or to a target that another had led to before.
type Result struct {
	Targets []mail.Target
	Failed  []Failure
	// Expanded are the groups among the recipients whose senders asked to hear of
	// success: they hear of the expansion now, and not of each member's delivery (RFC
	// 3461 section 5.2.7, an alias with many recipients).
	Expanded []mail.Target
	// Listed are the lists whose senders asked to hear of success: to reach one is delivery.
	Listed []mail.Target
	// Copies are the envelopes under which the message goes on to the members of lists.
	Copies []*mail.Envelope
	// Events say what changed on the way: expansion, redirection, duplicates.
	// Their time is not set.
	Events []mail.Event
	// Sender is what connectors may ask about the sender.
	Sender mail.Sender
	// Shared is set only by Precheck and Explain. The targets are those of a group or of a mailbox that
	// forwards too, so there may be more.
	Shared bool
}

// Resolve resolves all recipients of an envelope. An error is temporary: the
// directory could not be asked, or is only half arrived; ask again later.
func (c *Categorizer) Resolve(env *mail.Envelope) (Result, error) {
	if env.IsProbe() {
		return c.probe(env)
	}
	if env.Inherited.HasPlan() {
		return c.inherited(env.Inherited)
	}
	r := newRun(c, env)
	if err := r.resolve(); err != nil {
		return Result{}, err
	}
	return r.Result, nil
}

func (r *run) resolve() error {
	if err := r.begin(); err != nil {
		return err
	}
	for i := range r.env.Recipients {
		if err := r.recipient(i); err != nil {
			return fmt.Errorf("resolving %s: %w", r.env.Recipients[i].Address, err)
		}
	}
	return r.finish()
}

// finish does what concerns the message as a whole, after its last recipient.
func (r *run) finish() (err error) {
	if err := r.expandLists(); err != nil {
		return fmt.Errorf("expanding a list: %w", err)
	}
	r.limit()
	if err := r.copyLists(); err != nil {
		return fmt.Errorf("expanding a list: %w", err)
	}
	if !r.anybody {
		if r.Result.Sender, err = r.sender(); err != nil {
			return err
		}
	}
	return r.withoutDetails()
}

// shared says whether the one recipient of a run stands for more than one target.
func (r *run) shared() bool {
	return len(r.groups)+len(r.postponed) > 0 || len(r.Targets)+len(r.Failed) > 1
}

// maxGlance bounds the failures that Precheck goes through: RCPT costs a client nothing.
const maxGlance = 1000

// Precheck is Resolve for an envelope with one recipient, before its message is accepted: it
// stops at the first target, or at the first above the sender's own limit of recipients. With
// failures and no target every way ends in one. Of groups it says no more than that.
func (c *Categorizer) Precheck(env *mail.Envelope) (Result, error) {
	r := newRun(c, env)
	r.glance = true
	if err := r.begin(); err != nil {
		return Result{}, err
	}
	if err := r.recipient(0); err != nil {
		return Result{}, err
	}
	if len(r.Failed) >= maxGlance {
		r.Failed = nil // somebody further on may take it
	}
	r.limit()
	for i, f := range r.Failed { // The client reads the text, and may not learn a forwarding address or a member.
		if written := env.Recipients[0].Address; f.Address.Key() != written.Key() {
			r.Failed[i].Outcome.Text = Unreachable(written)
		}
	}
	r.Result.Shared = r.shared()
	var err error
	if len(r.Targets) > 0 {
		r.Result.Sender, err = r.sender()
	}
	if err == nil {
		err = r.withoutDetails()
	}
	return r.Result, err
}

// Unreachable is the text of a refusal whose cause lies with another address than the client wrote.
func Unreachable(written mail.Address) string {
	return written.String() + " leads to an address that cannot receive the message."
}

// Waits says whether a recipient cannot be resolved now, as a missing postmaster or an unknown address in an outdated
// directory. A message is resolved as a whole, so such a recipient needs a copy of its own to wait with.
func (c *Categorizer) Waits(to mail.Recipient) bool {
	if !strings.EqualFold(to.Address.Local, "postmaster") && !c.outdated() {
		return false
	}
	_, err := c.Precheck(&mail.Envelope{Recipients: []mail.Recipient{to}})
	return err != nil
}

func (c *Categorizer) outdated() bool { return c.Outdated != nil && c.Outdated() }
