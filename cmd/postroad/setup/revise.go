package setup

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
)

// describesAll says whether flags describe the whole host, so that a flag which they leave out has been removed.
// A mistyped name looks like a variable that was left out, and must not remove its setting.
func (h *Host) describesAll(given, now Answers) bool {
	return h.inImage && given.Domain != "" && !now.Typed && !slices.ContainsFunc(h.Strays, StrayVariable.isMistyped)
}

// whyFixed says why a flag cannot change after the first start. It is empty for a flag that can.
func (a Answers) whyFixed(flag string) string {
	switch flag {
	case "hostname", "address":
		return "it is in the certificates of this host and in the addresses of etcd; see \"Rename a host\" in the manual's page cluster.md"
	case "organization", "name":
		return "it is in the certificates, and only a new installation can have another one"
	case "group":
		return "other hosts and objects may name the routing group; rename it with `postroadctl group rename`"
	case "type":
		return "a relay has no mailboxes and an Internet host keeps mail in them, so only a new installation can have the other type"
	case "domain", "admin":
		if a.Type == TypeInternet {
			return "the first mailbox has it in its address; add domains and people with `postroadctl`"
		}
	}
	return ""
}

// revised returns the answers that the flags of a later start ask for, with the secrets that those flags name.
// whole is the result of [Host.describesAll].
func (a Answers) revised(given Answers, whole bool) (Answers, error) {
	next := a
	if err := next.takeGiven(next.hostQuestions(), given.hostQuestions(), false); err != nil {
		return a, err
	}
	next, err := next.withProviderOf(given, whole)
	if err != nil {
		return a, err
	}
	// These two settings belong to another one, and go with it.
	if given.Channel != "" && !strings.EqualFold(given.Channel, a.Channel) {
		next.ChannelTo = ""
	}
	if agreed, _ := yesOrEmpty(given.ACME); given.ACME != "" && agreed == "" {
		next.ACMEURL = ""
	}
	if err := next.takeGiven(next.laterQuestions(), given.laterQuestions(), whole && a.RemovesOmitted); err != nil {
		return a, err
	}
	next.ChannelURLFile = given.ChannelURLFile
	keepsURL := next.Channel == a.Channel && next.Channel != channelMail && next.ChannelURLFile == ""
	if !keepsURL {
		if err := (prompter{out: io.Discard}).completeChannel(context.Background(), nil, &next); err != nil {
			return a, err
		}
	}
	if next.Admin != a.Admin {
		next.FirstAdmin = a.contextOwner()
	}
	next.LaterIdentity = a.LaterIdentity || next.identity() != a.identity()
	next.LaterChannel = a.LaterChannel || next.Channel != a.Channel
	return next, nil
}

// takeGiven answers the questions of a with the flags that are given. With removes, an optional flag that is left out loses its value.
func (a *Answers) takeGiven(questions, given []question, removes bool) error {
	for i, q := range questions {
		before := *q.value
		answer := *given[i].value
		removable := q.optional || q.value == &a.ACME
		if answer == "" && !(removes && removable) {
			answer = before
		}
		why := a.whyFixed(q.flag)
		if err := q.take(answer); err != nil {
			return fmt.Errorf("--%s: %w", q.flag, err)
		}
		if *q.value != before && why != "" {
			return fmt.Errorf("--%s: it is %s, but the first start has set this host up with %s. It cannot change, because %s",
				q.flag, cmp.Or(*q.value, none), cmp.Or(before, none), why)
		}
	}
	return nil
}

// contextOwner is the administrator whose certificate this host has. That stays when the postmaster's mail goes to somebody else.
func (a Answers) contextOwner() string { return cmp.Or(a.FirstAdmin, a.Admin) }

// tellOfOmissions names each setting whose variable this start lacks, because a forgotten variable looks like a removed one.
func (h *Host) tellOfOmissions(now, given, next Answers) {
	flags := slices.Concat(given.providerQuestions(), given.laterQuestions())
	asked := slices.Concat(next.providerQuestions(), next.laterQuestions())
	for i, was := range slices.Concat(now.providerQuestions(), now.laterQuestions()) {
		switch {
		case *was.value == "" || *flags[i].value != "":
		case *asked[i].value == "":
			h.say("This start has no %s, so that setting is to be removed.", Variable(was.flag))
		case was.optional && h.describesAll(given, now):
			h.say("This start has no %s, and that setting stays %s. The value %s removes it.", Variable(was.flag), *was.value, none)
		}
	}
}

// warnOfType tells a user who has probably meant a relay that this host keeps the mail for its own domain.
func (h *Host) warnOfType(given, a Answers) {
	if given.Type != "" || given.SmartHost == "" || a.Typed || a.Type != TypeInternet {
		return
	}
	relay, internet, anew := "--type relay", "--type internet", "start anew"
	if h.inImage {
		relay, internet, anew = Variable("type")+"=relay", Variable("type")+"=internet", "start with a new volume"
	}
	fmt.Fprintf(h.Log, "WARNING: This host has a smart host and no type, so it is a mailbox server. Mail for %s stays here, and never reaches the smart host. "+
		"For a relay, %s and %s. To keep the mailbox server without this warning, give %s.\n", a.Domain, anew, relay, internet)
}
