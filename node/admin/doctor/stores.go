package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/phrase"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// MilterAnswer is how one milter has answered.
type MilterAnswer struct {
	// Objects are the virtual servers and connectors that use it in the same way.
	Objects []string
	Spec    *directoryv1.Milter
	// Down is why it cannot be reached. OnMail is its last failure on a message, if it has not worked since.
	Down, OnMail string
}

// JudgeMilters judges the check Milter.
func JudgeMilters(all []MilterAnswer) (found []Finding) {
	if len(all) == 0 {
		return []Finding{Skipped(Milter, "The node uses no milter.")}
	}
	for _, m := range all {
		name := m.Spec.GetAddress()
		if m.Spec.GetName() != "" {
			name = m.Spec.GetName() + " at " + name
		}
		effect := map[directoryv1.MilterFailure]string{
			directoryv1.MilterFailure_MILTER_FAILURE_ACCEPT:     "Mail passes unchecked.",
			directoryv1.MilterFailure_MILTER_FAILURE_REFUSE:     "Mail is refused (550).",
			directoryv1.MilterFailure_MILTER_FAILURE_QUARANTINE: "Mail is frozen in the queue.",
		}[m.Spec.GetOnFailure()]
		f := Finding{Code: Milter, Result: Warn}
		switch {
		case m.Down != "":
			f.Result = failIf(m.Spec.GetOnFailure() != directoryv1.MilterFailure_MILTER_FAILURE_ACCEPT)
			f.Text = fmt.Sprintf("The milter %s does not answer (%s). %s", name, m.Down, cmp.Or(effect, "Mail is deferred (451)."))
			f.Cure = "Start the filter. If it runs, check its address, and that the node's user may open its socket."
			if service := m.Spec.GetName(); slices.Contains([]string{"rspamd", "opendkim", "opendmarc", "clamav-milter"}, service) {
				f.Paste = "systemctl restart " + service
				f.InImage = advise(f.Cure, "A socket must be mounted into the container, and 127.0.0.1 is the container itself.")
			}
		case m.OnMail != "":
			f.Text = fmt.Sprintf("The milter %s accepts connections, but failed on the last message (%s).", name, m.OnMail)
			f.Cure = "Read the filter's log. If the filter is only slow, raise its timeouts."
		default:
			continue
		}
		found = append(found, f.forEach(m.Objects)...)
	}
	return Shortened(found)
}

// forEach repeats a finding for the objects that share a fault. The further ones become effects of
// the first, if the check lists itself as a cause.
func (f Finding) forEach(objects []string) (found []Finding) {
	for i, object := range objects {
		f.Object = object
		if i > 0 {
			f.DependsOn = objects[:1]
		}
		found = append(found, f)
	}
	return found
}

// PolicyAnswer is how a policy service of a virtual server has answered.
type PolicyAnswer struct {
	Object, Address, Fault string
	// Optional says that mail passes while the service fails.
	Optional bool
}

// JudgePolicyServices judges the check PolicyService.
func JudgePolicyServices(all []PolicyAnswer) (found []Finding) {
	if len(all) == 0 {
		return []Finding{Skipped(PolicyService, "The node asks no policy service.")}
	}
	for _, s := range all {
		result := Fail
		effect := "Mail is not accepted"
		if s.Optional {
			result = Warn
			effect = "Mail passes unchecked"
		}
		if s.Fault != "" {
			found = append(found, Finding{Code: PolicyService, Result: result, Object: s.Object,
				Text: fmt.Sprintf("%s, because the policy service %s does not work (%s).", effect, s.Address, s.Fault),
				Cure: "Start the service. If it runs, check policyService.address, and that the node's user may open the socket."})
		}
	}
	return found
}

// AuthSocket is how one of Dovecot's authentication sockets has answered.
type AuthSocket struct {
	Objects     []string
	Path, Fault string
}

// JudgeAuthSockets judges the check DovecotAuth.
func JudgeAuthSockets(all []AuthSocket) (found []Finding) {
	if len(all) == 0 {
		return []Finding{Skipped(DovecotAuth, "The node checks no passwords with Dovecot.")}
	}
	for _, s := range all {
		if s.Fault != "" {
			found = append(found, Finding{Code: DovecotAuth, Result: Fail,
				Text:    fmt.Sprintf("Dovecot's users cannot authenticate, because the socket %s does not work (%s).", s.Path, s.Fault),
				Cure:    "Start Dovecot. If it runs, check that its service auth has a unix_listener at this path which the node's user may open.",
				Paste:   "systemctl restart dovecot",
				InImage: advise("Start Dovecot. If it runs, check that its socket is mounted into the container at this path, and that user 6910 may open it."),
			}.forEach(s.Objects)...)
		}
	}
	return found
}

// MailFolderState says whether the node can write mail into a folder.
type MailFolderState struct {
	Object, Path string
	// Fault is why it cannot. ReadOnly says that the file system is mounted so.
	Fault    string
	ReadOnly bool
	// User is the user that runs the node.
	User string
}

// JudgeMailFolders judges the check MailFolder.
func JudgeMailFolders(all []MailFolderState) (found []Finding) {
	if len(all) == 0 {
		return []Finding{Skipped(MailFolder, "The node writes no maildir and no drop directory.")}
	}
	for _, s := range all {
		if s.Fault == "" {
			continue
		}
		path := shellWord(s.Path)
		f := Finding{Code: MailFolder, Result: Fail, Object: s.Object, Text: fmt.Sprintf("The node cannot write mail into %s (%s).", s.Path, s.Fault),
			Cure:    "Make the path a folder that the node's user can reach and write to.",
			Paste:   fmt.Sprintf("mkdir -p %[1]s && chown %[2]s %[1]s && chmod u+rwx %[1]s", path, s.User),
			InImage: advise(mountWritable), InPod: advise(podWritable)}
		if s.ReadOnly {
			f.Cure = "Mount the file system for writing. Under systemd, add these lines with `systemctl edit postroad`, and restart the node."
			f.Paste = fmt.Sprintf("[Service]\nReadWritePaths=%q", s.Path)
		}
		found = append(found, f)
	}
	return Shortened(found)
}

// SourceAnswer is how the servers of an LDAP source have answered.
type SourceAnswer struct {
	Name string
	// Faults have the form "what is wrong; what to do".
	Faults []string
	// Works says that the source can be read in spite of them.
	Works, Remembered bool
	// HiddenState has the form of a fault, and says that Active Directory hides whether users are disabled.
	HiddenState string
	// URL is that of a server which works.
	URL string
	// Import is the state of the source's last import, or nil if that is not known.
	Import *directoryv1.SourceStatus
	// ImportUnknown says why Import could not be read.
	ImportUnknown string
}

// JudgeSources judges the check LDAP.
func JudgeSources(all []SourceAnswer) (found []Finding) {
	if len(all) == 0 {
		return []Finding{Skipped(LDAP, "The node reads no LDAP source.")}
	}
	for _, s := range all {
		if len(s.Faults) > 0 {
			found = append(found, s.finding(LDAP, "The LDAP directory cannot be read, so changes to recipients do not arrive (%s)."))
		}
		if s.HiddenState != "" {
			found = append(found, s.hiddenState(LDAP, "The import may take or leave out the wrong people, because %s."))
		}
		if s.Works {
			found = append(found, s.judgeImport()...)
		}
	}
	return found
}

// judgeImport finds an import that waits for an administrator. Other failures may be over by now,
// since the source has just answered.
func (s SourceAnswer) judgeImport() []Finding {
	f := Finding{Code: LDAP, Result: Warn, Object: directory.KindDirectorySource + "/" + s.Name}
	switch {
	case s.ImportUnknown != "":
		f.Result, f.Undecided = Skip, true
		f.Text = "The LDAP directory answers, but the state of its import cannot be read: " + sentence(s.ImportUnknown)
	case s.Import.GetHold() != nil:
		f.Text = "The import is held, so new people get no mail: " + s.Import.GetHold().GetReason() + "."
		f.Cure = "Repair the LDAP directory. If the removals are intended, run `postroadctl source confirm " + shellWord(s.Name) + "`."
	case phrase.ChangesWait.Begins(s.Import.GetError()):
		f.Text = "New people get no mail, because etcd does not accept this node's import: " + s.Import.GetError() + "."
		f.Cure = "Run this command with an administrator's context."
		f.Paste = "postroadctl source sync " + shellWord(s.Name)
	default:
		return nil
	}
	return []Finding{f}
}

// finding reports the faults of a source. text is for a source that does not work at all.
func (s SourceAnswer) finding(code, text string) Finding {
	var reasons []string
	cure := "look at the LDAP server's log"
	for _, fault := range s.Faults {
		if i := strings.LastIndex(fault, "; "); i >= 0 {
			fault, cure = fault[:i], fault[i+2:]
		}
		reasons = append(reasons, fault)
	}
	if s.Works {
		text = "An LDAP server does not work, and the source depends on the others (%s)."
	}
	f := Finding{Code: code, Result: failIf(!s.Works), Object: directory.KindDirectorySource + "/" + s.Name,
		Text: fmt.Sprintf(text, strings.Join(reasons, "; ")), Cure: instruction(cure)}
	if s.Remembered {
		f.Text += rememberedRefusal
	}
	return f
}
