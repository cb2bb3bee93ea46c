package doctor

import (
	"strings"
	"testing"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

func TestEveryCheckSaysWhatItMeansForMail(t *testing.T) {
	for _, c := range Checks() {
		if c.Impact < Advice || c.Impact > Hurts {
			t.Errorf("%s needs an Impact: Hurts, Endangers or Advice", c.Code)
		}
		if c.OfWarning != 0 && c.OfWarning >= c.Impact {
			t.Errorf("%s: OfWarning is only for an impact below that of the check", c.Code)
		}
		if c.Title == "" || len(c.Title) > 60 || strings.HasSuffix(c.Title, ".") {
			t.Errorf("%s needs a Title of at most 60 bytes without a full stop, and has %q", c.Code, c.Title)
		}
	}
}

func TestWhatHurtsMailComesFirst(t *testing.T) {
	got := foldedLines(
		Finding{Code: RecoveryKeyOnHost, Result: Warn},
		Finding{Code: CertExpiring, Result: Warn},
		Finding{Code: EtcdMemberDown, Result: Fail},
		Finding{Code: HostPTR, Result: Warn, Object: "behind NAT"},
		Finding{Code: HostPTR, Result: Fail, Object: "public"},
		Finding{Code: MailStalled, Result: Warn, Object: "q"},
		Finding{Code: Resolver, Result: Warn, Nodes: []string{"a"}},
		Finding{Code: MailStalled, Result: Warn, Nodes: []string{"a"}},
		Finding{Code: "from-a-newer-node", Result: Warn},
	)
	const want = `FAIL host-ptr public
WARN mail-stalled q
WARN resolver a
> WARN mail-stalled a
FAIL etcd-member-down
WARN from-a-newer-node
WARN cert-expiring
WARN recovery-key-on-host
WARN host-ptr behind NAT`
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestFirstFailurePassesOverWarnings(t *testing.T) {
	found := Fold(Complete([]string{MailStalled, IssuerBroken}, []Finding{{Code: MailStalled, Result: Warn}, {Code: IssuerBroken, Result: Fail, Text: "No key."}}))
	if got := FirstFailure(found); got != "FAIL issuer-broken: No key." {
		t.Errorf("got %q", got)
	}
}

func TestTitleNamesTheHostThatHasTheFault(t *testing.T) {
	of := func(code, object, nodes string, effects ...string) Group {
		g := Group{Cause: &doctorv1.Finding{Code: code, Object: object, Nodes: strings.Fields(nodes)}}
		for _, effect := range effects {
			g.Effects = append(g.Effects, &doctorv1.Finding{Code: effect})
		}
		return g
	}
	for want, g := range map[string]Group{
		"c: the host does not answer":                                  of(NetworkPartition, "", "c", NodeSilent, EtcdMemberDown),
		"b, c: the host does not answer, and etcd has lost its quorum": of(NetworkPartition, "", "b c", NodeSilent, EtcdDown),
		"c: a port of the node cannot be reached":                      of(PortClosed, "Server/c", "a b"),
		"a, b, c and 2 more: the disk is short of space (/var)":        of(DiskFull, "/var", "a b c d e"),
		"a member of etcd does not work (etcd c)":                      of(EtcdMemberDown, "etcd c", ""),
		"etcd has lost its quorum":                                     of(EtcdDown, Etcd, ""),
		"a: the check from-a-newer-node needs attention":               of("from-a-newer-node", "", "a"),
	} {
		if got := g.Title(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
