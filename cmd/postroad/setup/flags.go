package setup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/post"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// objects returns the configuration that the answers describe.
func (a Answers) objects(path string) ([]*directoryv1.Object, error) {
	text, err := a.organization(path)
	if err != nil {
		return nil, err
	}
	objs, err := document.DecodeYAML(bytes.NewReader(text), organizationFile)
	if err != nil {
		return nil, err
	}
	return a.withPlaceholder(objs)
}

// withPlaceholder gives a relay that awaits its provider a disabled connector, which makes mail wait.
// Without a connector, mail would go straight to the MX hosts.
func (a Answers) withPlaceholder(objs []*directoryv1.Object) ([]*directoryv1.Object, error) {
	if !a.AwaitsProvider() {
		return objs, nil
	}
	bridgeheads := strconv.Quote(a.Server)
	if a.EveryHostSends {
		bridgeheads = ""
	}
	connector, err := document.DecodeYAML(strings.NewReader(fmt.Sprintf(
		`{kind: SMTPConnector, name: internet, spec: {routingGroup: %q, localBridgeheads: [%s], addressSpaces: ["SMTP:*"], disabled: true, reserveQuota: %t}}`,
		a.Group, bridgeheads, a.ReservesQuota)), "postroad init")
	return overlay(connector, objs), err
}

// overlay returns the objects of top, and those of base that top does not replace.
func overlay(base, top []*directoryv1.Object) []*directoryv1.Object {
	return append(slices.DeleteFunc(slices.Clone(base), func(o *directoryv1.Object) bool { return counterpart(top, o) != nil }), top...)
}

// counterpart returns the object of the same kind and name, or nil.
func counterpart(objs []*directoryv1.Object, of *directoryv1.Object) *directoryv1.Object {
	if i := slices.IndexFunc(objs, func(o *directoryv1.Object) bool { return directory.KeyOf(o) == directory.KeyOf(of) }); i >= 0 {
		return objs[i]
	}
	return nil
}

// changeable are the flags that a container follows after its first start, beside those of the provider. The others have gone into certificates and names.
func changeable(flag string) bool {
	return slices.Contains([]string{"relay-networks", "acme-agree-to-terms", "acme-url"}, flag)
}

// takeFlags returns the earlier answers with the changeable flags of a, and reports the other changes.
// A container is restarted if it refuses its flags, and would then take no mail at all.
func (f *founder) takeFlags(a, earlier Answers) Answers {
	given := slices.Concat(a.hostQuestions(), a.laterQuestions())
	next := slices.Concat(earlier.hostQuestions(), earlier.laterQuestions())
	for i, q := range next {
		if *given[i].value == "" {
			continue
		}
		before := *q.value
		err := q.take(*given[i].value)
		if err == nil && *q.value != before && !changeable(q.flag) {
			err = fmt.Errorf("it is %s, but the first start has set this host up with %q", *q.value, before)
			*q.value = before
		}
		f.noteUnapplied("--"+q.flag, err, "Correct the flag or its variable, or leave it out. Only a new volume starts a new organisation.")
	}
	if a.ChannelURLFile != "" {
		f.noteUnapplied("--channel-url-file", f.copyChannelURL(a.ChannelURLFile), "Correct the file, and restart the container.")
	}
	// A mistyped name looks like a variable that was left out, and must not remove its setting.
	whole := a.Domain != "" && !earlier.Typed && !slices.ContainsFunc(f.Strays, StrayVariable.isMistyped)
	revised, err := earlier.withProviderOf(a, whole)
	if err == nil {
		err = f.copySecret(&revised)
	}
	f.noteUnapplied("The provider's settings", err, "Correct the flag, its variable or its file, and start the container again.")
	if err != nil {
		return earlier
	}
	f.tellOfRemovals(earlier, revised)
	return revised
}

// tellOfRemovals names the settings of the provider that end with this start, because a forgotten variable ends one too.
func (f *founder) tellOfRemovals(earlier, revised Answers) {
	now := revised.providerQuestions()
	for i, was := range earlier.providerQuestions() {
		if *was.value != "" && *now[i].value == "" {
			f.say("This start has no %s, so that setting is to be removed.", Variable(was.flag))
		}
	}
}

// copyChannelURL follows a mounted secret that has been replaced.
func (f *founder) copyChannelURL(file string) error {
	url, err := post.ReadURL(file)
	if err != nil {
		return err
	}
	return f.write(channelFile, []byte(url.String()+"\n"))
}

// applyFlags creates, changes and deletes the objects that the changed flags describe. It takes back nobody's change, and leaves the objects of the file alone.
func (f *follower) applyFlags(ctx context.Context, d store) error {
	before, err := f.objectsOf(ctx, d, *f.progress.Init)
	if err != nil {
		return err
	}
	after, err := f.objectsOf(ctx, d, f.answers)
	if err != nil {
		return err
	}
	var want, unwanted []*directoryv1.Object
	for _, o := range overlay(before, after) {
		was, next := counterpart(before, o), counterpart(after, o)
		if proto.Equal(was, next) {
			continue
		}
		switch due, err := f.isDue(ctx, d, was, next); {
		case err != nil:
			return err
		case due && next == nil:
			unwanted = append(unwanted, was)
		case due:
			want = append(want, next)
		}
	}
	if len(want) > 0 {
		if _, _, _, err := d.Apply(ctx, want, false); err != nil {
			return err
		}
	}
	for _, o := range unwanted {
		if _, _, err := d.Delete(ctx, directory.KindOf(o), o.GetMetadata().GetName(), 0, false); err != nil {
			return err
		}
	}
	return nil
}

// objectsOf returns the objects that answers describe. If their routing group has been renamed since, they name the server's present one.
func (f *follower) objectsOf(ctx context.Context, d store, a Answers) ([]*directoryv1.Object, error) {
	if _, err := d.Get(ctx, directory.KindRoutingGroup, a.Group); errors.Is(err, directory.ErrNotFound) {
		server, _ := d.Get(ctx, directory.KindServer, a.Server) // Without it, the objects are refused for their routing group.
		a.Group = cmp.Or(server.GetServer().GetRoutingGroup(), a.Group)
	}
	// An older relay may have got the newer rule since, and a recovered host has lost its answers.
	rule, _ := d.Get(ctx, directory.KindMailRule, senderRule) // Without it, the answers decide.
	a.SparesSigned = a.SparesSigned || sparesSigned(rule)
	return a.objects(f.host.etc(organizationFile))
}

// isDue says whether the flags are to turn the object was into next. Either may be nil.
func (f *follower) isDue(ctx context.Context, d store, was, next *directoryv1.Object) (bool, error) {
	o := cmp.Or(next, was)
	if counterpart(f.fileObjects(), o) != nil {
		if next == nil {
			return false, nil // the object has moved from the flags to the file
		}
		return false, fmt.Errorf("%s comes from %s, so the flags do not change it", directory.KeyOf(o), f.host.File)
	}
	stored, err := find(ctx, d, o)
	if listener := stored.GetVirtualServer(); listener != nil && was != nil && next != nil {
		// No flag decides this field. An older relay may have got it since, and a recovered host has lost its answers.
		was.GetVirtualServer().CompleteAddresses = listener.CompleteAddresses
		next.GetVirtualServer().CompleteAddresses = listener.CompleteAddresses
	}
	if connector := stored.GetSmtpConnector(); connector != nil && was != nil && next != nil {
		// No flag decides this field either, and an administrator may switch it off.
		was.GetSmtpConnector().ReserveQuota = connector.ReserveQuota
		next.GetSmtpConnector().ReserveQuota = connector.ReserveQuota
	}
	switch {
	case err != nil || isMounted(stored) && f.host.follows():
		return false, err
	case stored == nil && (was == nil || next == nil):
		return next != nil, nil
	case was != nil && isStored(ctx, d, was), next != nil && isStored(ctx, d, next):
		return true, nil
	}
	return false, fmt.Errorf("%s has been changed since, and the new flags would undo that", directory.KeyOf(o))
}

func isStored(ctx context.Context, d store, o *directoryv1.Object) bool {
	changes, _, _, err := d.Apply(ctx, []*directoryv1.Object{o}, true)
	return err == nil && changes[0].Action == directoryv1.Action_ACTION_UNCHANGED
}
