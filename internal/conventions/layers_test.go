package conventions

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/postroad/postroad/"

// rule says which packages of this module a package may import. A trailing
// slash means the package and all below it.
type rule struct {
	pkg     string
	imports []string
	// not lists packages outside the module that are forbidden.
	not []string
}

// pure packages decide and do nothing else: no network, no files, no clock of
// their own, no logging.
var impure = []string{"net", "os", "context", "log", "log/slog", "go.uber.org/zap", "google.golang.org/grpc", "go.etcd.io/etcd/client/v3"}

// layers is the direction of imports between folders. A package may import from its own folder
// and from the rows below, but not from another folder in its row. A package that matches
// two rows belongs to the lower one.
var layers = [][]string{
	{"cmd/", "deploy/", "docs/", "internal/conventions", "test/"},
	{"node", "docs", "internal/testnode", "cmd/contexts", "cmd/endpoints"},
	{"migration/"},
	{"node/admin/examine"},
	{"node/admin", "node/admin/console", "node/admin/operator", "node/admin/overview", "node/alerting"},
	{"node/admin/client", "node/review", "node/admin/view", "node/alerting/troubles"},
	{"node/admin/draw"},
	{"node/admin/connector"},
	{"node/admin/doctor"},
	{"node/admin/manual", "node/admin/verify"},
	{"node/pipeline", "node/simulate"},
	{"node/pipeline/precheck"},
	{"node/inbound/", "node/categorize", "node/route/", "node/queue/", "node/secondcopy/", "node/outbound/", "node/observe/", "node/alerting/channel"},
	{"node/border/", "node/httppost"},
	{"node/authority/", "node/cluster/"},
	{"store/"},
	{"node/mail/"},
	{"linkstate/", "routing", "filter"},
	{"internal/clientauth", "internal/requestlimit/", "internal/secret"},
	{"internal/syntax", "internal/budget", "internal/container", "internal/dialfault", "internal/envproxy", "internal/journald", "internal/lazyregexp", "internal/nameless", "internal/pace", "internal/phrase", "internal/recent", "internal/tcpline", "internal/testport", "internal/testsize", "proto/", "deploy/scenarios"},
}

// rules is the whole import graph. A new edge needs a new entry here, and a reason in the commit.
var rules = []rule{
	// The stages, in the order in which a message meets them. smtpd and vserver are one stage:
	// the protocol, and the rules for it.
	{pkg: "node/inbound/smtpd", imports: []string{"node/mail", "node/mail/dialog", "node/mail/lineend"}},
	{pkg: "node/inbound/httpd", imports: []string{"internal/requestlimit", "node/inbound/smtpd", "node/mail", "node/mail/journey", "node/mail/draft", "node/mail/header", "node/mail/lineend", "proto/"}},
	{pkg: "node/inbound/vserver", imports: []string{"node/inbound/checkpoint", "node/border/scanticket", "filter", "node/inbound/httpd", "node/border/authenticate", "node/border/mailrule", "node/border/milter", "node/inbound/policy", "node/mail/access", "node/inbound/winauth", "node/cluster/cutoff", "node/inbound/ratelimit", "node/inbound/smtpd", "node/inbound/w3clog", "node/mail", "node/mail/codec", "node/mail/dialog", "node/mail/draft", "node/mail/header", "node/mail/recode", "node/mail/rewrite", "proto/", "store/directory", "store/ldap", "internal/syntax", "store/safefile", "store/secretfile"}},
	{pkg: "node/inbound/submit", imports: []string{"node/border/dkim", "node/mail", "node/mail/codec", "node/mail/header", "store/spool"}},
	{pkg: "node/inbound/dequeue", imports: []string{"node/mail"}},
	{pkg: "node/inbound/pickup", imports: []string{"internal/syntax", "node/mail", "node/mail/codec", "node/mail/header", "node/mail/lineend", "store/safefile"}},
	{pkg: "node/inbound/localsenders", imports: []string{"filter", "node/border/vouch", "node/inbound/pickup", "node/inbound/vserver", "node/mail", "node/mail/rewrite", "proto/postroad/directory/v1", "store/directory"}},
	{pkg: "node/inbound/checkpoint", imports: []string{"internal/nameless", "node/mail"}},
	{pkg: "node/inbound/ratelimit"},
	{pkg: "node/inbound/w3clog"},
	{pkg: "node/inbound/policy", imports: []string{"node/mail/access"}},
	{pkg: "node/inbound/winauth", imports: []string{"store/secretfile"}},

	{pkg: "node/categorize", imports: []string{"node/mail", "proto/", "store/directory", "internal/syntax"}},
	{pkg: "node/route", imports: []string{"node/border/mailrule", "node/mail", "node/mail/provider", "proto/", "routing", "store/directory", "store/directory/document"}},
	{pkg: "node/route/live", imports: []string{"linkstate", "node/cluster/gossip", "node/cluster/history", "node/cluster/mailports", "node/cluster/topo", "node/mail", "node/route", "proto/", "store/catalog", "store/directory"}},
	{pkg: "node/queue", imports: []string{"filter", "node/border/mailrule", "node/mail", "node/mail/journey", "node/mail/codes", "node/mail/codec", "node/mail/header", "node/mail/rewrite", "node/queue/ondisk", "node/queue/quota", "node/queue/schedule", "store/spool"}},
	{pkg: "node/queue/providers", imports: []string{"node/mail", "node/queue", "node/queue/ondisk", "node/queue/quota", "node/queue/schedule", "proto/", "store/counts", "store/directory"}},
	{pkg: "node/queue/schedule", imports: []string{"filter", "internal/syntax", "node/mail", "node/mail/codes", "node/queue/fair", "node/queue/health", "node/queue/hold", "node/queue/ondisk", "node/queue/quota", "node/queue/uplink"}, not: impure},
	{pkg: "node/queue/hold", imports: []string{"node/mail", "node/mail/codes"}, not: impure},
	{pkg: "node/queue/fair", imports: []string{"node/mail", "node/queue/quota"}, not: impure},
	{pkg: "node/queue/uplink", imports: []string{"node/queue/fair", "node/queue/quota"}, not: impure},
	{pkg: "node/queue/ondisk", imports: []string{"node/mail"}, not: impure},
	{pkg: "node/queue/quota", imports: []string{"node/mail"}, not: impure},
	{pkg: "node/queue/health", imports: []string{"node/mail"}, not: impure},
	{pkg: "node/secondcopy", imports: []string{"internal/requestlimit", "internal/tcpline", "node/cluster/cutoff", "node/cluster/transport", "node/mail", "node/mail/codec", "node/secondcopy/custody", "proto/", "store/directory", "store/spool"}},
	{pkg: "node/secondcopy/custody", imports: []string{"node/mail"}, not: impure},

	{pkg: "node/outbound/resolve", imports: []string{"internal/dialfault", "node/border/dane", "node/mail", "store/directory"}},
	{pkg: "node/outbound/deliver", imports: []string{"internal/envproxy", "internal/container", "node/mail/cure", "internal/dialfault", "node/border/dane", "node/border/mtasts", "node/outbound/graph", "node/outbound/signin", "node/cluster/cutoff", "node/cluster/transport", "node/mail", "node/mail/provider", "node/mail/codes", "node/mail/dialog", "node/mail/header", "node/mail/recode", "store/secretfile"}},
	{pkg: "node/outbound/graph", imports: []string{"node/mail", "node/mail/header"}},
	{pkg: "node/outbound/departure", imports: []string{"node/mail", "node/mail/header", "node/mail/rewrite", "node/mail/srs", "node/outbound/deliver", "store/catalog", "store/directory"}},
	{pkg: "node/outbound/proofs", imports: []string{"node/border/mtasts", "node/mail", "node/outbound/deliver", "node/outbound/resolve", "proto/", "store/directory"}},
	{pkg: "node/outbound/callout", imports: []string{"node/mail"}},
	{pkg: "node/outbound/sizes", imports: []string{"node/mail", "node/mail/codes", "store/counts"}},
	{pkg: "node/outbound/local", imports: []string{"node/mail", "proto/", "store/directory", "store/maildir"}},
	{pkg: "node/outbound/hostusers", imports: []string{"internal/nameless", "node/mail"}},
	{pkg: "node/outbound/report", imports: []string{"node/border/authenticate", "node/mail", "node/mail/codec", "node/mail/header", "node/mail/rewrite", "node/mail/srs", "node/outbound/badmail", "node/outbound/dsn", "proto/", "store/counts", "store/directory", "store/spool"}},
	{pkg: "node/outbound/dsn", imports: []string{"internal/syntax", "node/mail", "node/mail/header", "node/mail/codes", "node/mail/rewrite"}, not: impure},
	{pkg: "node/outbound/failed", imports: []string{"node/border/mailrule", "node/mail", "node/mail/codec", "node/mail/codes", "store/safefile", "node/mail/header", "node/mail/rewrite", "store/directory"}},
	{pkg: "node/outbound/badmail", imports: []string{"node/mail", "store/safefile"}},
	{pkg: "node/outbound/signin", imports: []string{"internal/envproxy", "internal/container", "node/mail/cure", "internal/clientauth", "node/mail", "node/mail/provider", "node/mail/codes", "store/secretfile"}},

	{pkg: "node/observe/audit", imports: []string{"internal/syntax", "proto/", "store/daily", "store/safefile"}},
	{pkg: "node/observe/devices", imports: []string{"proto/", "store/directory", "store/safefile"}},
	{pkg: "node/observe/flow", imports: []string{"node/mail", "proto/"}},
	{pkg: "node/observe/handover", imports: []string{"proto/", "store/daily", "store/directory", "store/safefile"}},
	{pkg: "node/observe/livelog"},
	{pkg: "node/observe/pressure"},
	{pkg: "node/observe/probe", imports: []string{"node/mail", "proto/", "store/directory"}},
	{pkg: "node/observe/runs", imports: []string{"store/safefile"}},
	{pkg: "node/observe/top", imports: []string{"internal/recent", "node/mail", "proto/", "store/daily", "store/safefile"}},
	{pkg: "node/observe/webhook", imports: []string{"filter", "node/httppost", "node/mail", "node/mail/codes", "proto/", "store/directory", "store/spool"}},
	{pkg: "node/observe/track", imports: []string{"node/mail", "store/safefile", "internal/syntax"}},

	{pkg: "node/alerting", imports: []string{"node/admin/doctor", "node/httppost", "node/alerting/", "proto/", "store/directory", "store/safefile"}},
	{pkg: "node/alerting/troubles", imports: []string{"node/admin/doctor", "proto/", "internal/syntax"}, not: impure},
	{pkg: "node/alerting/channel", imports: []string{"node/mail/oneshot", "node/httppost", "node/mail", "proto/", "store/directory", "internal/syntax"}},
	{pkg: "node/httppost", imports: []string{"internal/envproxy", "store/secretfile"}},

	// border checks, filters and signs mail.
	{pkg: "node/border/acme", imports: []string{"internal/envproxy", "proto/", "store/directory", "store/safefile", "store/secretfile"}},
	{pkg: "node/border/authenticate", imports: []string{"node/border/dkim", "node/mail", "node/mail/draft", "node/mail/header"}},
	{pkg: "node/border/dane", not: impure},
	{pkg: "node/border/dkim", imports: []string{"node/mail", "node/mail/header"}, not: impure},
	{pkg: "node/border/keyring", imports: []string{"node/mail/srs", "proto/", "store/directory"}},
	{pkg: "node/border/mailrule", imports: []string{"filter", "node/mail", "node/mail/header", "node/mail/rewrite", "proto/", "store/directory"}, not: impure},
	{pkg: "node/border/milter", imports: []string{"node/cluster/transport", "node/mail", "node/mail/draft", "node/mail/header", "proto/", "store/directory"}},
	{pkg: "node/border/milter/miltertest"},
	{pkg: "node/border/mtasts", imports: []string{"internal/dialfault", "node/mail", "store/safefile", "store/textfile"}},
	{pkg: "node/border/scanticket", imports: []string{"node/mail", "store/directory"}},
	{pkg: "node/border/vouch", imports: []string{"node/border/authenticate", "node/border/dkim", "node/mail", "node/mail/header", "node/mail/srs", "store/directory"}},

	// cluster knows the other nodes. mailsim is only a test: it puts the real map and the real
	// routing on top of linkstate/sim, which must not know routing.
	{pkg: "node/cluster/cutoff"},
	{pkg: "node/cluster/dirsync", imports: []string{"proto/", "store/directory", "store/ldap"}},
	{pkg: "node/cluster/forward", imports: []string{"internal/tcpline", "linkstate", "node/cluster/cutoff", "node/cluster/topo", "node/cluster/transport", "node/mail", "proto/", "store/directory"}},
	{pkg: "node/cluster/gossip", imports: []string{"internal/requestlimit", "linkstate", "node/cluster/cutoff", "node/cluster/transport", "node/mail", "proto/", "store/safefile"}},
	{pkg: "node/cluster/history", imports: []string{"proto/"}},
	{pkg: "node/cluster/rollback", imports: []string{"proto/", "store/spool"}},
	{pkg: "node/cluster/load", imports: []string{"proto/"}, not: impure},
	{pkg: "node/cluster/mailports", imports: []string{"node/mail", "routing"}},
	{pkg: "node/cluster/paths", imports: []string{"internal/tcpline", "node/cluster/transport", "proto/"}},
	{pkg: "node/cluster/reach", imports: []string{"internal/dialfault", "node/cluster/transport", "store/safefile"}},
	{pkg: "node/cluster/topo", imports: []string{"linkstate", "node/mail", "proto/", "routing", "store/directory"}, not: impure},
	{pkg: "node/cluster/topo/mailsim"},
	{pkg: "node/cluster/transport", imports: []string{"internal/tcpline"}},

	// authority decides who is who, and who may change what.
	{pkg: "node/authority/changes", imports: []string{"internal/requestlimit", "node/authority/judge", "node/authority/trust", "node/authority/trustsync", "proto/", "store/directory", "store/directory/vocabulary", "store/etcd/"}},
	{pkg: "node/authority/consoleusers", imports: []string{"internal/envproxy", "internal/clientauth", "proto/", "store/directory", "store/ldap", "store/secretfile"}},
	{pkg: "node/authority/grants", imports: []string{"node/authority/consoleusers", "node/authority/judge", "node/authority/trust", "proto/", "store/directory", "store/etcd", "store/safefile"}},
	{pkg: "node/authority/issuer", imports: []string{"node/authority/trust", "proto/", "store/directory", "store/safefile"}},
	{pkg: "node/authority/judge", imports: []string{"filter", "node/mail", "node/authority/trust", "proto/", "store/directory"}, not: impure},
	{pkg: "node/authority/member", imports: []string{"internal/requestlimit", "node/authority/judge", "node/authority/recovery", "node/authority/trust", "proto/", "store/directory", "store/directory/vocabulary", "store/etcd/protocol", "store/safefile"}},
	{pkg: "node/authority/recovery", imports: []string{"internal/container", "node/authority/trust", "node/authority/trustsync", "proto/", "store/directory", "store/directory/vocabulary", "store/directory/document", "store/safefile", "store/textfile"}},
	{pkg: "node/authority/trust", imports: []string{"proto/", "store/safefile", "store/secretfile"}},
	{pkg: "node/authority/trust/trusttest", imports: []string{"node/authority/trust"}},
	{pkg: "node/authority/trustsync", imports: []string{"node/authority/trust"}},

	// mail has the types and formats that the stages share.
	{pkg: "node/mail"},
	{pkg: "node/mail/access", imports: []string{"node/mail"}, not: impure},
	{pkg: "node/mail/codec", imports: []string{"node/mail", "node/mail/rewrite", "proto/"}},
	{pkg: "node/mail/codes", imports: []string{"node/mail"}, not: impure},
	{pkg: "node/mail/dialog"},
	{pkg: "node/mail/draft", imports: []string{"internal/nameless", "node/mail/header"}},
	{pkg: "node/mail/header", imports: []string{"filter", "node/mail"}, not: impure},
	{pkg: "node/mail/journey", imports: []string{"node/mail", "proto/"}, not: impure},
	{pkg: "node/mail/lineend", not: impure},
	{pkg: "node/mail/oneshot", imports: []string{"node/mail"}},
	{pkg: "node/mail/preview", imports: []string{"node/mail", "node/mail/header", "proto/"}},
	{pkg: "node/mail/provider", imports: []string{"node/mail"}, not: impure},
	{pkg: "node/mail/cure", imports: []string{"internal/container", "internal/syntax", "node/mail/provider"}, not: impure},
	{pkg: "node/mail/recode", imports: []string{"node/mail", "node/mail/header", "node/mail/tnef"}, not: impure},
	{pkg: "node/mail/tnef", not: impure},
	{pkg: "node/mail/tnef/tneftest"},
	{pkg: "node/mail/rewrite", imports: []string{"filter", "node/mail", "node/mail/header", "proto/", "internal/syntax"}, not: impure},
	{pkg: "node/mail/srs", imports: []string{"node/mail"}, not: impure},

	// admin serves the API. client, view, draw and verify are for every front end.
	{pkg: "node/admin", imports: []string{"node/observe/audit", "store/daily", "node/admin/connector", "linkstate", "node/cluster/paths", "node/review", "internal/container", "internal/requestlimit", "filter", "node/admin/client", "node/admin/doctor", "node/admin/verify", "node/cluster/cutoff", "node/authority/grants", "node/authority/recovery", "node/cluster/transport", "node/authority/trust", "node/authority/trustsync", "node/observe/livelog", "node/mail", "node/mail/journey", "node/mail/dialog", "node/mail/header", "node/mail/preview", "node/observe/devices", "node/observe/handover", "node/observe/track", "node/observe/probe", "node/observe/top", "proto/", "store/directory", "store/directory/layout", "store/directory/essential", "store/directory/vocabulary", "store/etcd/protocol", "internal/syntax"}},
	{pkg: "node/admin/client", imports: []string{"node/authority/trust", "node/admin/verify", "proto/", "store/directory", "store/directory/vocabulary", "store/directory/document", "store/directory/layout", "internal/syntax"}},
	{pkg: "node/admin/console", imports: []string{"node/admin/connector", "node/admin/manual", "node/mail/rewrite", "internal/container", "internal/requestlimit", "filter", "node/admin/client", "node/admin/doctor", "node/admin/draw", "node/admin/verify", "node/admin/view", "node/authority/grants", "node/authority/judge", "node/authority/trust", "node/mail", "node/mail/journey", "node/mail/codes", "node/observe/top", "node/observe/track", "proto/", "store/directory/", "store/textfile", "internal/syntax"}},
	{pkg: "node/admin/connector", imports: []string{"node/admin/doctor", "node/admin/verify", "proto/"}, not: impure},
	{pkg: "node/admin/doctor", imports: []string{"internal/container", "linkstate", "node/mail/codes", "node/mail/cure", "node/admin/verify", "node/mail", "proto/", "store/directory", "store/directory/vocabulary", "internal/syntax"}, not: impure},
	{pkg: "node/admin/examine", imports: []string{"internal/container", "filter", "node/", "proto/", "routing", "store/", "internal/syntax"}},
	{pkg: "node/review", imports: []string{"linkstate", "node/inbound/smtpd", "node/observe/devices", "filter", "node/admin/verify", "node/categorize", "node/cluster/topo", "node/inbound/vserver", "node/mail/", "node/route", "node/simulate", "proto/", "routing", "store/directory", "store/directory/vocabulary", "internal/syntax"}},
	{pkg: "node/admin/manual", imports: []string{"internal/syntax"}, not: impure},
	{pkg: "node/admin/draw", imports: []string{"node/admin/connector", "proto/", "store/directory", "internal/syntax"}, not: impure},
	{pkg: "node/admin/operator", imports: []string{"filter", "linkstate", "node/", "proto/", "routing", "store/", "internal/syntax"}},
	{pkg: "node/admin/overview", imports: []string{"node/admin/client", "node/admin/doctor", "node/admin/view", "proto/"}},
	{pkg: "node/admin/verify", imports: []string{"node/border/mtasts", "node/cluster/topo", "node/mail", "proto/", "routing", "internal/syntax"}, not: impure},
	{pkg: "node/admin/view", imports: []string{"node/admin/connector", "filter", "node/admin/doctor", "node/admin/draw", "node/admin/verify", "node/mail", "node/mail/codes", "proto/", "store/directory", "store/directory/document", "store/directory/layout", "store/importfile", "internal/syntax"}, not: impure},

	// pipeline connects the stages, and node starts and stops everything.
	{pkg: "node/pipeline", imports: []string{"internal/recent", "internal/container", "filter", "linkstate", "node/border/", "node/authority/", "node/categorize", "node/cluster/", "node/httppost", "node/inbound/", "node/mail/", "node/alerting/channel", "node/outbound/", "node/pipeline/precheck", "node/observe/flow", "node/observe/pressure", "node/observe/webhook", "node/observe/probe", "node/queue/", "node/route/", "node/secondcopy/", "node/observe/track", "proto/", "routing", "store/"}},
	{pkg: "node/simulate", imports: []string{"linkstate", "node/inbound/smtpd", "filter", "node/border/mailrule", "node/border/scanticket", "node/categorize", "node/cluster/topo", "node/inbound/vserver", "node/mail/", "node/outbound/local", "node/outbound/resolve", "node/pipeline/precheck", "node/route", "proto/", "routing", "store/directory"}},
	{pkg: "node/pipeline/precheck", imports: []string{"filter", "node/categorize", "node/mail", "node/outbound/local", "node/route", "proto/", "routing", "store/directory", "internal/syntax"}},
	{pkg: "internal/testnode", imports: []string{"deploy/scenarios", "node/", "proto/", "store/"}},
	{pkg: "node", imports: []string{"internal/envproxy", "internal/container", "internal/requestlimit", "internal/journald", "linkstate", "node/", "proto/", "routing", "store/", "internal/syntax"}},

	// store keeps mail and the configuration.
	{pkg: "store/catalog", imports: []string{"proto/", "store/directory", "store/safefile"}},
	{pkg: "store/daily", imports: []string{"store/safefile"}},
	{pkg: "store/counts", imports: []string{"store/safefile"}},
	{pkg: "store/directory", imports: []string{"node/mail/header", "filter", "node/mail", "node/mail/provider", "node/mail/access", "node/mail/rewrite", "node/mail/srs", "proto/", "store/people", "store/textfile", "internal/syntax"}, not: []string{"net/http", "context", "log/slog", "go.uber.org/zap"}},
	{pkg: "store/directory/document", imports: []string{"proto/", "store/directory", "store/textfile", "internal/syntax", "store/secretfile"}},
	{pkg: "store/directory/essential", imports: []string{"proto/", "store/directory"}},
	{pkg: "store/directory/layout", imports: []string{"node/mail", "proto/", "store/directory"}, not: []string{"os", "context", "go.uber.org/zap"}},
	{pkg: "store/directory/vocabulary", imports: []string{"filter", "proto/", "store/directory"}, not: impure},
	{pkg: "store/etcd", imports: []string{"internal/tcpline", "proto/", "store/directory", "store/directory/essential", "store/directory/vocabulary", "store/etcd/protocol", "store/safefile"}},
	{pkg: "store/etcd/protocol", imports: []string{"proto/", "store/directory"}},
	{pkg: "store/importfile", imports: []string{"proto/", "store/people", "store/textfile", "internal/syntax"}, not: impure},
	{pkg: "store/ldap", imports: []string{"proto/", "store/directory", "store/people", "store/secretfile"}},
	{pkg: "store/maildir", imports: []string{"store/safefile"}},
	{pkg: "store/people", imports: []string{"proto/", "internal/syntax"}, not: impure},
	{pkg: "store/safefile"},
	{pkg: "store/secretfile", imports: []string{"internal/container", "node/mail/cure", "store/textfile"}},
	{pkg: "store/spool", imports: []string{"store/spool/disk", "store/spool/salvage"}},
	{pkg: "store/spool/disk"},
	{pkg: "store/spool/salvage"},
	{pkg: "store/textfile", imports: []string{"internal/syntax"}, not: impure},

	// migration reads what other mail servers leave behind. Only postroadctl imports it.
	{pkg: "migration/maillog", imports: []string{"proto/", "store/textfile"}},
	{pkg: "migration/replay", imports: []string{"filter", "migration/maillog", "node/admin/view", "node/border/mailrule", "node/inbound/localsenders", "node/inbound/vserver", "node/mail/", "node/outbound/resolve", "node/simulate", "proto/", "store/directory", "internal/syntax"}},
	{pkg: "migration/convert/", imports: []string{"filter", "migration/convert", "node/mail", "node/mail/provider", "node/mail/access", "node/mail/recode", "node/outbound/hostusers", "proto/", "store/directory", "store/directory/document", "store/textfile", "internal/syntax"}},

	// These packages know nothing of a node. Other programs may import linkstate, routing and filter.
	{pkg: "linkstate", not: impure},
	{pkg: "linkstate/sim", imports: []string{"linkstate"}, not: impure},
	{pkg: "routing", not: impure},
	{pkg: "filter", imports: []string{"internal/syntax"}, not: impure},
	{pkg: "internal/syntax", not: impure},
	{pkg: "internal/clientauth"},
	{pkg: "internal/secret", not: impure},
	{pkg: "internal/pace"},
	{pkg: "internal/dialfault"},
	{pkg: "internal/envproxy"},
	{pkg: "internal/tcpline"},
	{pkg: "internal/nameless"},
	{pkg: "internal/budget"},
	{pkg: "internal/requestlimit"},
	{pkg: "internal/requestlimit/limittest"},
	{pkg: "internal/container"},
	{pkg: "internal/journald"},
	{pkg: "internal/testport"},
	{pkg: "internal/testsize"},
	{pkg: "proto/", imports: []string{"proto/"}},

	// The programs. postroad imports the spool, the queue and pickup because `postroad spool` and
	// `postroad sendmail` work without a node.
	{pkg: "cmd/render", imports: []string{"node/admin/view", "node/mail", "proto/"}},
	{pkg: "cmd/backupfile", imports: []string{"node/authority/recovery", "proto/", "store/directory/document", "store/textfile"}},
	{pkg: "cmd/buildinfo"},
	{pkg: "cmd/cmdline"},
	{pkg: "cmd/contexts", imports: []string{"internal/container", "node/authority/trust", "store/directory/document", "store/safefile", "store/textfile", "internal/syntax"}},
	{pkg: "cmd/endpoints", imports: []string{"store/safefile"}},
	{pkg: "cmd/postroad/steward/kube"},
	{pkg: "cmd/postroad/", imports: []string{"docs", "node/review", "cmd/render", "internal/container", "internal/journald", "node/admin/verify", "cmd/backupfile", "cmd/buildinfo", "cmd/cmdline", "cmd/contexts", "cmd/endpoints", "cmd/postroad/", "deploy/scenarios", "node", "node/admin/client", "node/admin/doctor", "node/admin/view", "node/httppost", "node/authority/changes", "node/authority/grants", "node/authority/consoleusers", "node/authority/issuer", "node/authority/member", "node/cluster/reach", "node/authority/recovery", "node/cluster/transport", "node/authority/trust", "node/authority/trustsync", "node/inbound/pickup", "node/inbound/smtpd", "node/mail", "node/mail/rewrite", "node/mail/provider", "node/observe/pressure", "node/queue", "node/secondcopy", "node/outbound/hostusers", "proto/", "store/directory/", "store/etcd/", "store/safefile", "store/spool", "store/textfile", "internal/syntax", "store/secretfile"}},
	{pkg: "cmd/postroadctl/", imports: []string{"node/observe/pressure", "node/admin/connector", "internal/nameless", "cmd/render", "node/review", "internal/container", "cmd/backupfile", "cmd/buildinfo", "cmd/cmdline", "cmd/contexts", "cmd/endpoints", "filter", "migration/", "node/admin/client", "node/admin/doctor", "node/admin/draw", "node/admin/overview", "node/admin/verify", "node/admin/view", "node/border/mtasts", "node/authority/recovery", "node/cluster/transport", "node/authority/trust", "node/mail", "node/mail/codes", "proto/", "store/directory/", "store/importfile", "store/safefile", "store/textfile", "internal/syntax"}},

	// End-to-end tests see the product from outside only. reference writes pages; only tests
	// import the packages that those pages describe. The harness reads an organisation's file to make it strict,
	// and asks the nodes' admin sockets whether they have settled.
	{pkg: "test/e2e/harness", imports: []string{"cmd/endpoints", "proto/", "store/directory/document", "test/"}},
	{pkg: "test/", imports: []string{"cmd/endpoints", "deploy/scenarios", "test/"}},
	{pkg: "deploy/"},
	{pkg: "docs"},
	{pkg: "docs/reference"},
	{pkg: "internal/conventions"},
	{pkg: "internal/lazyregexp", not: impure},
	{pkg: "internal/phrase", not: impure},
	{pkg: "internal/recent", not: impure},
}

// owners are the only packages that may use gRPC, etcd and Pebble. The etcd client's
// errors are gRPC's, and so are its redial settings.
var owners = map[string][]string{
	"google.golang.org/grpc": {"store/etcd/", "node/authority/changes", "node/cluster/cutoff", "node/cluster/gossip", "node/authority/grants", "internal/requestlimit/", "node/authority/member", "node/authority/trust/trusttest", "node/secondcopy", "node/inbound/httpd", "node/admin", "node/admin/client", "node/admin/console", "node/admin/overview", "cmd/postroadctl/", "cmd/postroad/", "proto/", "test/e2e/harness"},
	"go.etcd.io/etcd":        {"store/etcd/", "node/authority/member"},
	"go.etcd.io/etcd/server": {"node/authority/member"},
	"github.com/cockroachdb": {"store/spool/", "store/catalog", "test/bench"},
}

func TestLayers(t *testing.T) {
	atTop(t)
	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module)
		i := slices.IndexFunc(rules, func(r rule) bool { return within(name, r.pkg) })
		if i < 0 {
			t.Errorf("package %s has no rule: add one to layers_test.go, with the imports it needs", name)
			continue
		}
		for _, imp := range p.Imports {
			if err := allowed(rules[i], name, imp); err != nil {
				t.Errorf("%s imports %s: %v", name, imp, err)
			}
		}
	}
}

// No entry in rules can allow an import that goes up or sideways.
func TestImportsGoDown(t *testing.T) {
	atTop(t)
	for _, c := range [][2]string{
		{"node/pipeline", "node/admin/verify"},
		{"node/admin/verify", "node/admin/view"},
		{"node/admin/client", "node/admin/operator"},
		{"node/queue", "node/outbound/deliver"},
		{"node/authority/trust", "node/border/dkim"},
		{"store/spool", "node/queue"},
		{"node/mail/codec", "store/spool"},
		{"node/queue", "node/unplaced"},
	} {
		if allowed(rule{pkg: c[0], imports: []string{c[1]}}, c[0], module+c[1]) == nil {
			t.Errorf("%s may import %s", c[0], c[1])
		}
	}
}

// The command-line client is installed where no node is: it must not bring a server.
func TestClientHasNoServer(t *testing.T) {
	atTop(t)
	out, err := exec.Command("go", "list", "-deps", "./cmd/postroadctl").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	deps := strings.Fields(string(out))
	if !slices.Contains(deps, module+"store/directory") {
		t.Fatal("the list is not that of postroadctl")
	}
	for _, d := range deps {
		for _, server := range []string{"go.etcd.io/", "github.com/cockroachdb/", module + "store/etcd", module + "node/queue"} {
			if strings.HasPrefix(d, server) {
				t.Errorf("postroadctl is built with %s", d)
			}
		}
	}
}

func allowed(r rule, name, imp string) error {
	if own, ok := strings.CutPrefix(imp, module); ok {
		if err := downwards(name, own); err != nil {
			return err
		}
		// Every package may use the fixed phrases and lazy expressions and may hide secrets, and a package that may use a context may wait for it.
		waits := own == "internal/pace" || own == "internal/budget"
		if own == "internal/phrase" || own == "internal/lazyregexp" || own == "internal/secret" || waits && !slices.Contains(r.not, "context") || slices.ContainsFunc(r.imports, func(a string) bool { return within(own, a) }) {
			return nil
		}
		return fmt.Errorf("its rule allows %v only", r.imports)
	}
	if slices.Contains(r.not, imp) {
		return fmt.Errorf("a pure package decides and returns effects; perform them in its runner")
	}
	for lib, who := range owners {
		if strings.HasPrefix(imp, lib) && !slices.ContainsFunc(who, func(w string) bool { return within(name, w) }) {
			return fmt.Errorf("%s belongs to %v", lib, who)
		}
	}
	return nil
}

// downwards returns an error if an import goes against the order of layers.
func downwards(from, to string) error {
	fromRow, fromFolder := layerOf(from)
	toRow, toFolder := layerOf(to)
	switch {
	case fromRow < 0 || toRow < 0:
		return fmt.Errorf("one of the two is in no row of layers")
	case fromFolder != toFolder && toRow <= fromRow:
		return fmt.Errorf("%s is not below %s; declare an interface, and connect the two further up", toFolder, fromFolder)
	}
	return nil
}

// layerOf returns the row and the folder of a package in layers, or -1.
func layerOf(name string) (row int, folder string) {
	for row, folders := range slices.Backward(layers) {
		for _, folder := range folders {
			if within(name, folder) {
				return row, folder
			}
		}
	}
	return -1, ""
}

func within(name, pattern string) bool {
	if prefix, ok := strings.CutSuffix(pattern, "/"); ok {
		return name == prefix || strings.HasPrefix(name, pattern)
	}
	return name == pattern
}

type goPackage struct {
	ImportPath string
	Imports    []string
	Doc        string
}

func packages(t *testing.T) []goPackage {
	t.Helper()
	out, err := exec.Command("go", "list", "-json=ImportPath,Imports,Doc", "./...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var all []goPackage
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p goPackage
		if err := d.Decode(&p); err != nil {
			t.Fatal(err)
		}
		if strings.HasPrefix(p.ImportPath, module+"bin/") {
			continue // what the build leaves there is no part of the source
		}
		all = append(all, p)
	}
	if len(all) < 10 {
		t.Fatalf("go list found only %d packages", len(all))
	}
	return all
}
