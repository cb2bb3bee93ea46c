package view

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// Objects lists objects of the configuration. states has the run state of those that have one, by
// "Kind/name".
func Objects(objs []*directoryv1.Object, states map[string]string) Table {
	t := NewTable("OBJECT", "REVISION", "SUMMARY").Wide("GUID", "STATE")
	for _, o := range objs {
		m := o.GetMetadata()
		name := m.GetKind() + "/" + m.GetName()
		t.Add(name, fmt.Sprint(m.GetRevision()), ObjectSummary(o), m.GetGuid(), Dash(states[name]))
	}
	return t
}

// ObjectSummary returns the few words that tell objects of one kind apart.
func ObjectSummary(o *directoryv1.Object) string {
	switch s := o.GetSpec().(type) {
	case *directoryv1.Object_Server:
		return "group " + s.Server.GetRoutingGroup() + ", " + s.Server.GetSmtpAddress()
	case *directoryv1.Object_VirtualServer:
		v := s.VirtualServer
		text := "on " + cmp.Or(v.GetServer(), "the servers of "+v.GetRoutingGroup()) + clause(", ", strings.Join(v.GetBindings(), " "))
		if len(v.GetClients()) > 0 {
			text += ", for " + clientWords(v.GetClients())
		}
		if api := v.GetApi().GetBindings(); len(api) > 0 {
			text += ", API on " + strings.Join(api, " ")
		}
		if n := len(v.GetChecks()); n > 0 {
			text += ", " + syntax.Count(n, "check")
		}
		return text
	case *directoryv1.Object_RoutingGroupConnector:
		r := s.RoutingGroupConnector
		return fmt.Sprintf("%s -> %s, cost %d", r.GetSourceGroup(), r.GetTargetGroup(), max(r.GetCost(), 1))
	case *directoryv1.Object_SmtpConnector:
		return "in " + s.SmtpConnector.GetRoutingGroup() + ", " + addressSpaces(s.SmtpConnector.GetAddressSpaces()) +
			clause(", for ", Few(s.SmtpConnector.GetSenders()))
	case *directoryv1.Object_ForeignConnector:
		return "in " + s.ForeignConnector.GetRoutingGroup() + ", " + addressSpaces(s.ForeignConnector.GetAddressSpaces())
	case *directoryv1.Object_RecipientPolicy:
		var d []string
		for _, p := range s.RecipientPolicy.GetDomains() {
			d = append(d, p.GetDomain())
		}
		if p := s.RecipientPolicy.GetPrimaryAddress(); p != "" {
			d = append(d, p)
		}
		return strings.Join(append(d, s.RecipientPolicy.GetSecondaryAddresses()...), " ") + clause(", for ", s.RecipientPolicy.GetFilter())
	case *directoryv1.Object_DkimKey:
		return s.DkimKey.GetDomain() + ", " + directory.KeyStateName(s.DkimKey.GetState())
	case *directoryv1.Object_Srs:
		if s.Srs.GetDisabled() {
			return s.Srs.GetDomain() + ", disabled"
		}
		return s.Srs.GetDomain()
	case *directoryv1.Object_SignIn:
		return s.SignIn.GetOidc().GetIssuer() + clause("LDAP directory ", s.SignIn.GetLdap().GetSource())
	case *directoryv1.Object_Account:
		principals := clause("for ", Few(s.Account.GetPrincipals()))
		if s.Account.GetDisabled() {
			return "locked" + clause(", ", principals)
		}
		return principals
	case *directoryv1.Object_ConsoleUser:
		return Word(s.ConsoleUser.GetRole().String(), "CONSOLE_ROLE_")
	case *directoryv1.Object_Device:
		return Few(s.Device.GetAddresses()) + clause(", of ", s.Device.GetOwner())
	case *directoryv1.Object_Webhook:
		return s.Webhook.GetUrl() + s.Webhook.GetUrlFile() + clause(", for ", s.Webhook.GetFilter())
	case *directoryv1.Object_Channel:
		c := s.Channel
		return directory.ChannelTypeName(c) + clause(" to ", Few(c.GetTo())) + clause(", URL in ", c.GetUrlFile()) + clause(", from ", Few(c.GetServers()))
	case *directoryv1.Object_DirectorySource:
		return strings.Join(s.DirectorySource.GetUrls(), " ")
	case *directoryv1.Object_MailRule:
		r := s.MailRule
		action := Word(r.GetAction().String(), "MAIL_RULE_ACTION_")
		if r.GetTemporary() {
			action += " temporarily"
		}
		return action + clause(" ", r.GetMatch()) + clause(" to ", r.GetTo()) + clause(": ", directory.Demands(r)) + clause(", until ", r.GetExpires())
	case *directoryv1.Object_Recipient:
		r := s.Recipient
		kind := "mailbox on " + r.GetMailbox().GetHomeServer()
		if directory.IsHashed(o) {
			kind = "no details here"
		} else if r.GetContact() != nil {
			kind = "contact for " + r.GetContact().GetTargetAddress()
		} else if r.GetGroup() != nil {
			kind = fmt.Sprintf("group of %d", len(r.GetGroup().GetMembers())) + clause(" and all with ", r.GetGroup().GetFilter())
		}
		return kind + ", " + strings.Join(r.GetAddresses(), " ") + clause(", from ", o.GetMetadata().GetSource().GetName())
	}
	return ""
}

func addressSpaces(as []*directoryv1.AddressSpace) string {
	var all []string
	for _, a := range as {
		all = append(all, fmt.Sprintf("%s:%s;%d", cmp.Or(a.GetType(), directory.TypeSMTP), a.GetPattern(), max(a.GetCost(), 1)))
	}
	return strings.Join(all, " ")
}

// DirectoryLog lists changes of the configuration. It names two objects of each change, or with
// allNames as many as the log keeps.
func DirectoryLog(entries []*directoryv1.LogEntry, allNames bool) Table {
	t := NewTable("REVISION", "TIME", "WHO", "COMMAND", "OBJECTS", "REASON")
	for _, e := range entries {
		t.Add(fmt.Sprint(e.GetRevision()), localTime(e.GetTime()), e.GetWho(), e.GetCommand(),
			Dash(someObjects(loggedObjects(e), loggedCount(e), allNames)), Dash(e.GetReason()))
	}
	return t
}

func loggedCount(e *directoryv1.LogEntry) int {
	return int(e.GetCreated() + e.GetChanged() + e.GetDeleted())
}

// someObjects lists two names of a change, or with allNames all that are known, and counts the rest of its objects.
func someObjects(names []string, total int, allNames bool) string {
	if !allNames {
		names = names[:min(2, len(names))]
	}
	objects := strings.Join(names, ", ")
	if more := total - len(names); more > 0 {
		objects += fmt.Sprintf(" and %d more", more)
	}
	return objects
}

// loggedObjects names the objects of an entry. Those with a changed secret come first, so that others cannot hide them.
func loggedObjects(e *directoryv1.LogEntry) (names []string) {
	secrets := map[string][]string{}
	for _, s := range e.GetSecrets() {
		if secrets[s.GetObject()] == nil {
			names = append(names, s.GetObject())
		}
		secrets[s.GetObject()] = append(secrets[s.GetObject()], secretChange(s))
	}
	for i, name := range names {
		names[i] += " (" + strings.Join(secrets[name], ", ") + ")"
	}
	for _, name := range e.GetObjects() {
		if secrets[name] == nil {
			names = append(names, name)
		}
	}
	return names
}

// Unconfirmed warns of a change that the nodes will undo.
func Unconfirmed(u *directoryv1.Unconfirmed) string {
	return fmt.Sprintf("revision %d is undone at %s unless you run 'postroadctl directory confirm' before\n", u.GetRevision(), localTime(u.GetUntil()))
}

// localTime converts a time in the form of RFC 3339 to the local zone.
func localTime(text string) string {
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return text
	}
	return t.Local().Format(time.DateTime)
}

// Explanation describes a kind of object or one of its fields.
func Explanation(e document.Explanation) string {
	w := &strings.Builder{}
	fmt.Fprintf(w, "%s  <%s>\n\n", e.Path, e.Type)
	for text := range strings.SplitSeq(e.Text, "\n\n") {
		fmt.Fprint(w, Wrap("  ", text))
	}
	required := ""
	if e.Required {
		required = "yes"
	}
	fmt.Fprintln(w)
	for _, f := range []struct{ label, text string }{
		{"Required:", required}, {"Default:", e.Default}, {"Range:", e.Range}, {"Example:", e.Example},
	} {
		if f.text != "" {
			fmt.Fprintf(w, "%-9s %s\n", f.label, f.text)
		}
	}
	if len(e.Values) > 0 {
		fmt.Fprintln(w, "Values:")
	}
	for _, v := range e.Values {
		fmt.Fprintf(w, "  %s\n", v.Name)
		fmt.Fprint(w, Wrap("    ", v.Text))
	}
	if common, rest := e.CommonFields(); len(common) > 0 {
		writeFields(w, "Common fields:", common)
		writeFields(w, "\nOther fields:", rest)
	} else if len(rest) > 0 {
		writeFields(w, "Fields:", rest)
	}
	return w.String()
}

func writeFields(w *strings.Builder, heading string, fields []document.Explanation) {
	fmt.Fprintln(w, heading)
	for _, f := range fields {
		state := ""
		if f.Required {
			state = "  required"
		} else if f.Default != "" {
			state = "  default: " + f.Default
		}
		fmt.Fprintf(w, "  %s  <%s>%s\n", f.Name, f.Type, state)
		text, _, _ := strings.Cut(f.Text, "\n\n")
		fmt.Fprint(w, Wrap("    ", text))
	}
}
