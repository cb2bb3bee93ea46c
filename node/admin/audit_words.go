package admin

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/secret"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/observe/audit"
	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
	channelv1 "github.com/postroad/postroad/proto/postroad/channel/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
	logv1 "github.com/postroad/postroad/proto/postroad/log/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	noticev1 "github.com/postroad/postroad/proto/postroad/notice/v1"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	trustv1 "github.com/postroad/postroad/proto/postroad/trust/v1"
	"github.com/postroad/postroad/store/directory"
)

// The words of an audit record come only from the fields that this file names. A new field of a request,
// which may be a key or a token, therefore never reaches a record by itself.

// asked is a request in words. A node that relays the request must get the same target and filter.
type asked struct{ target, filter, scope string }

func askedBy(req any) asked {
	switch r := req.(type) {
	case *queuev1.ActRequest:
		return asked{queueAction(r), r.GetFilter(), scopeOf(r)}
	case *queuev1.OutboundRequest:
		return asked{target: either(r.GetDisable(), "disable", "enable") + " outbound mail", scope: scopeOf(r)}
	case *queuev1.BlockClientRequest:
		return asked{target: either(r.GetUnblock(), "unblock ", "block ") + typed(r.GetName()), scope: either(r.GetAllNodes(), audit.AllNodes, "")}
	case *queuev1.RetryRequest:
		return asked{target: "retry " + cmp.Or(typed(r.GetQueue()), "all queues"), scope: scopeOf(r)}
	case *logv1.SetLevelRequest:
		return asked{target: fmt.Sprintf("set the log level of %s to %s", typed(r.GetParts()...), typed(r.GetLevel())), scope: scopeOf(r)}
	case *logv1.TraceSMTPRequest:
		return asked{target: "trace SMTP with " + cmp.Or(typed(r.GetPeer()), "all hosts"), scope: scopeOf(r)}
	case *channelv1.TestChannelsRequest:
		return asked{target: "test " + cmp.Or(typed(r.GetName()), "all channels"), scope: either(r.GetAllNodes(), audit.AllNodes, "")}
	}
	return asked{target: cmp.Or(askedOfMail(req), askedOfNodes(req), askedOfDirectory(req))}
}

func scopeOf(r interface {
	GetNode() string
	GetAllNodes() bool
}) string {
	return either(r.GetAllNodes(), audit.AllNodes, typed(r.GetNode()))
}

func queueAction(r *queuev1.ActRequest) string {
	like := r.GetLike()
	named := joined(" ", typed(r.GetMessages()...), labelled(either(r.GetOnMessages(), "in ", ""), r.GetQueues()...))
	return joined(" ", enumWord(r.GetAction(), "ACTION_"), either(r.GetOnMessages(), "messages", "queues"), named,
		labelled("of the kind ", like.GetKind()), labelled("for ", like.GetDestination()), labelled("with the next hop ", like.GetNextHop()),
		labelled("of the connector ", like.GetConnector()), labelled("to ", r.GetTo()), either(r.GetReport(), "with bounces", ""))
}

func askedOfMail(req any) string {
	switch r := req.(type) {
	case *queuev1.QuarantineRequest:
		return either(r.GetDelete(), "delete", "release") + " from quarantine: " + either(r.GetAll(), "all messages", typed(r.GetMessages()...))
	case *queuev1.DequeueRequest:
		return "fetch the mail of " + typed(r.GetConnector())
	case *queuev1.HeaderRequest:
		return "read the header of " + typed(r.GetQueueId())
	case *queuev1.PreviewRequest:
		return "read the text of " + typed(r.GetQueueId())
	case *queuev1.ExportRequest:
		return "export " + typed(r.GetQueueId())
	case *probev1.MatrixRequest:
		return joined(" ", "send probes", labelled("from ", r.GetFrom()...), labelled("to ", r.GetTo()...))
	case *probev1.SendRequest:
		return "send " + syntax.Count(len(r.GetOrders()), "probe")
	case *probev1.DialogueRequest:
		return "probe the SMTP dialogue for " + typed(r.GetAddress())
	case *probev1.TestConnectorRequest:
		return joined(" ", "send a test message", labelled("from ", r.GetSender()), labelled("to ", r.GetAddress()), labelled("over ", r.GetConnector()))
	}
	return ""
}

func askedOfNodes(req any) string {
	switch r := req.(type) {
	case *topologyv1.DrainRequest:
		if r.GetKind() == directory.KindRoutingGroup {
			return fmt.Sprintf("set the drain of the routing group %s to %s", typed(r.GetName()), typed(r.GetMode()))
		}
		return fmt.Sprintf("set the drain of %s to %s", typed(r.GetName()), typed(r.GetMode()))
	case *nodev1.RestartRequest:
		return joined(" ", "restart", typed(r.GetNode()))
	case *nodev1.TakeOverRequest:
		return "take over the mail of " + typed(r.GetNode())
	case *nodev1.AcceptLossRequest:
		return "accept the loss of the spool of " + typed(r.GetNode())
	case *handoverv1.HandOverRequest:
		return "hand over the history of " + typed(r.GetNode())
	case *noticev1.SilenceRequest:
		finding := joined(" of ", typed(r.GetCheck()), typed(r.GetObject()))
		return either(r.GetForMs() == 0, "end the silence of "+finding, fmt.Sprintf("silence %s for %v", finding, time.Duration(r.GetForMs())*time.Millisecond))
	case *issuerv1.CreateTokenRequest:
		return "make a join token for " + typed(r.GetServer()) + either(r.GetMember() != nil, " with a member of etcd", "")
	case *issuerv1.PrepareKeyRequest:
		return "prepare an issuer's key on " + typed(r.GetServer())
	case *trustv1.AddRequest:
		return trustChange(r)
	case *auditv1.RecordUserRequest:
		return fmt.Sprintf("issue a certificate for the user %s with the role %s, valid until %s",
			typed(r.GetName()), typed(r.GetRole()), time.UnixMilli(r.GetExpiresUnixMs()).UTC().Format(time.DateOnly))
	}
	return ""
}

func trustChange(r *trustv1.AddRequest) string {
	var steps []string
	for _, w := range r.GetWithdrawals()[:min(len(r.GetWithdrawals()), maxNamed)] {
		steps = append(steps, joined(" ", "revoke", typed(w.GetRole()), typed(w.GetName()), labelled(either(w.GetRole() == "", "", "with ")+"the key ", w.GetKey())))
	}
	for _, der := range r.GetAuthorities()[:min(len(r.GetAuthorities()), maxNamed)] {
		if c, err := x509.ParseCertificate(der); err == nil {
			steps = append(steps, fmt.Sprintf("trust the CA %q with the key %s", c.Subject.CommonName, trust.KeyOf(c)))
		}
	}
	if more := len(r.GetWithdrawals()) + len(r.GetAuthorities()) - len(steps); more > 0 {
		steps = append(steps, fmt.Sprintf("%d more", more))
	}
	return cmp.Or(strings.Join(steps, ", "), "store the known CAs and revocations in etcd")
}

// askedOfDirectory has no words for an apply, because the changed objects tell all.
func askedOfDirectory(req any) string {
	switch r := req.(type) {
	case *directoryv1.DeleteRequest:
		return "delete " + typed(r.GetKind()+"/"+r.GetName())
	case *directoryv1.UndoRequest:
		return fmt.Sprint("undo revision ", r.GetRevision())
	case *directoryv1.ConfirmRequest:
		return "confirm the provisional change"
	case *directoryv1.AcceptRequest:
		return "accept the configuration in etcd"
	case *directoryv1.BackupRequest:
		return "back up the configuration with its secrets"
	case *directoryv1.RestoreRequest:
		return fmt.Sprint("restore a backup of revision ", r.GetOrigin().GetRevision())
	case *directoryv1.ImportRequest:
		return "import recipients from " + typed(r.GetSource())
	case *directoryv1.SyncSourceRequest:
		return "synchronise " + typed(r.GetName()) + either(r.GetConfirm() != "", " and confirm its removals", "")
	case *directoryv1.RemoveMemberRequest:
		return "remove the etcd member " + typed(r.GetMember())
	case *directoryv1.RestartMemberRequest:
		return "restart the etcd member " + typed(r.GetId())
	case *directoryv1.UseMembersRequest:
		return "use the etcd members " + typed(r.GetUrls()...)
	case *directoryv1.ChangeKeysRequest:
		return joined(" ", enumWord(r.GetVerb(), "KEY_VERB_"), "DKIM keys", labelled("of ", r.GetNames()...))
	case *directoryv1.RotateSRSRequest:
		return "rotate the SRS secret" + either(r.GetDropOld(), " and drop the old ones", "")
	case *directoryv1.SetEscrowRequest:
		return "store the CA's sealed folder for backups"
	}
	return ""
}

// attempted names the objects of an apply that has failed.
func attempted(apply *directoryv1.ApplyRequest) string {
	var names []string
	for _, o := range apply.GetObjects() {
		names = append(names, directory.KeyOf(o).String())
	}
	return labelled("apply ", names...)
}

// describeAnswer gives a record the outcome of a call that has returned no error.
func describeAnswer(r *auditv1.Record, resp any) {
	var failures int
	r.Result, failures = effectOf(resp)
	if m, ok := resp.(interface{ GetMissing() map[string]string }); ok {
		r.SilentNodes = slices.Sorted(maps.Keys(m.GetMissing()))
	}
	if accepted, ok := resp.(*directoryv1.AcceptResponse); ok {
		r.Revision = accepted.GetRevision()
	}
	r.Outcome = either(failures+len(r.GetSilentNodes()) > 0, auditv1.Outcome_OUTCOME_PARTIAL, auditv1.Outcome_OUTCOME_DONE)
	if why := failureIn(resp); why != "" {
		r.Outcome, r.Result = auditv1.Outcome_OUTCOME_FAILED, why
	}
}

// effectOf counts what a call has done, and the parts of it that have failed.
func effectOf(resp any) (effect string, failures int) {
	switch r := resp.(type) {
	case *queuev1.ActResponse:
		return queueEffect(r)
	case *queuev1.BlockClientResponse:
		var sum int64
		for _, n := range r.GetResults() {
			sum += n.GetMessages()
			failures += either(n.GetError() != "", 1, 0)
		}
		return syntax.Count(sum, "message"), failures
	case *queuev1.QuarantineResponse:
		return syntax.Count(len(r.GetMessages()), "message"), len(r.GetFailed())
	case *queuev1.DequeueResponse:
		return syntax.Count(r.GetMessages(), "message"), 0
	case *nodev1.AcceptLossResponse:
		return syntax.Count(r.GetMessages(), "message"), 0
	case *nodev1.TakeOverResponse:
		var sum int64
		for _, n := range r.GetTakenOver() {
			sum += n
		}
		return syntax.Count(sum, "message"), 0
	case *handoverv1.HandOverResponse:
		return syntax.Count(r.GetFiles(), "file") + " to " + r.GetHeir(), len(r.GetSkipped())
	case *trustv1.AddResponse:
		return either(r.GetChanged(), "", "no changes"), 0
	}
	return "", 0
}

func queueEffect(r *queuev1.ActResponse) (effect string, failures int) {
	var messages, queues, later int64
	for _, n := range r.GetResults() {
		messages += n.GetMessages()
		queues += n.GetQueues()
		later += n.GetLater()
		failures += len(n.GetRefused()) + either(n.GetError() != "", 1, 0)
	}
	return joined(", ", syntax.Count(messages, "message"), either(queues > 0, syntax.Count(queues, "queue"), ""),
		either(later > 0, fmt.Sprintf("%d in transfer", later), "")), failures
}

// failureIn finds the failures that come as an answer, and not as an error.
func failureIn(resp any) string {
	switch r := resp.(type) {
	case *directoryv1.SyncSourceResponse:
		return failureIn(r.GetPart())
	case *directoryv1.ImportResponse:
		return either(r.GetHold() != nil, "it would remove too many recipients", "")
	case *queuev1.DequeueResponse:
		return either(r.GetError() != "", "the provider did not send the mail", "")
	case *probev1.TestConnectorResponse:
		return either(r.GetAccepted(), "", "the message was not accepted")
	}
	return ""
}

// failureOf keeps only the kind of an error, because its text may quote input.
func failureOf(err error) (auditv1.Outcome, string) {
	why := "error"
	switch code := cmp.Or(statusCode(err), status.FromContextError(err).Code()); code {
	case codes.Canceled, codes.DeadlineExceeded, codes.Unavailable:
		return auditv1.Outcome_OUTCOME_UNSPECIFIED, either(code == codes.Canceled, "the caller went away", "a node or etcd did not answer")
	case codes.InvalidArgument:
		why = "invalid input"
	case codes.NotFound:
		why = "not found"
	case codes.Aborted, codes.AlreadyExists:
		why = "conflict"
	case codes.PermissionDenied:
		why = "permission denied"
	case codes.FailedPrecondition, codes.ResourceExhausted:
		why = "refused"
	}
	return auditv1.Outcome_OUTCOME_FAILED, why
}

// statusCode returns OK for an error that has no code.
func statusCode(err error) codes.Code {
	s, ok := status.FromError(err)
	return either(ok, s.Code(), codes.OK)
}

// maxNamed is the number of names that a target lists.
const maxNamed = 8

// typed lists names from a request. They may be invalid, such as a URL with a key in place of a name.
func typed(names ...string) string {
	var shown []string
	for _, name := range names[:min(len(names), maxNamed)] {
		shown = append(shown, either(secret.Quote(name) == secret.Withheld, syntax.Hidden, name))
	}
	if more := len(names) - len(shown); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(shown, ", "), more)
	}
	return strings.Join(shown, ", ")
}

// labelled is typed behind a label, or nothing if there is no name.
func labelled(label string, names ...string) string {
	list := typed(names...)
	return either(list == "", "", label+list)
}

// joined joins the parts that are not empty.
func joined(between string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), between)
}

func enumWord(value fmt.Stringer, prefix string) string {
	return strings.ToLower(strings.TrimPrefix(value.String(), prefix))
}

func either[T any](first bool, a, b T) T {
	if first {
		return a
	}
	return b
}
