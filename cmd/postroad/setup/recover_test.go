package setup

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	trustv1 "github.com/postroad/postroad/proto/postroad/trust/v1"
	"github.com/postroad/postroad/store/directory"
)

func TestRecoveryPlan(t *testing.T) {
	three := func(a, b, c bool) []voter { return []voter{{"a", a}, {"b", b}, {"c", c}} }
	rebuild := []step{restoreAuthority, moveIssuer, foundEtcd, restoreConfiguration}
	secret := []string{"/etc/postroad/gmail.secret"}
	for name, c := range map[string]struct {
		findings
		want    []step
		refusal string
		forced  []step // with --force; nil if the refusal stands
	}{
		"all is well": {findings: findings{hasData: true, hasAuthority: true, issuerWorks: true, majority: true, voters: three(true, true, true)}},
		"the first host is lost": {findings: findings{hasData: true, majority: true, voters: three(false, true, true)},
			want: []step{restoreAuthority, moveIssuer}},
		"a lost host had a context": {findings: findings{hasData: true, hasAuthority: true, issuerWorks: true, majority: true, lostAdmins: []string{"ada"}},
			want: []step{restoreAuthority, withdrawAdmins}},
		"the own member is only stopped": {findings: findings{hasData: true, hasAuthority: true, issuerWorks: true, voters: three(false, false, true)}},
		"two members are lost": {findings: findings{hasData: true, hasAuthority: true, issuerWorks: true, voters: three(false, true, false)},
			want: []step{shrinkEtcd}},
		"the last member is behind a node": {findings: findings{hasData: true, hasAuthority: true, issuerWorks: true, voters: three(false, true, false),
			ahead: "d"}, refusal: "--kept FILE' on d", forced: []step{shrinkEtcd}},
		"only the backup is behind a node": {findings: findings{hasData: true, hasAuthority: true, issuerWorks: true, voters: three(false, false, false),
			ahead: "d", lagUnsure: true}, want: []step{shrinkEtcd}},
		"a member that is behind can catch up": {findings: findings{hasData: true, hasAuthority: true, issuerWorks: true, voters: three(false, true, true),
			ahead: "d"}},
		"a silent member's host runs": {findings: findings{hasData: true, hasAuthority: true, issuerWorks: true, voters: three(false, true, false),
			running: []string{"c"}}, refusal: "member on c is silent", forced: []step{shrinkEtcd}},
		"the network is split": {findings: findings{canStart: true, voters: []voter{{"a", false}}, seeMajority: []string{"d"}},
			refusal: "still works for d", forced: rebuild},
		"a firewall may hide a member": {findings: findings{canStart: true, voters: []voter{{"a", false}}, lost: []string{"a"}, hidden: []string{"a"}},
			refusal: "on a may still run", forced: rebuild},
		"a firewall may hide a host without a member": {findings: findings{canStart: true, voters: []voter{{"a", false}}, lost: []string{"a", "d"},
			hidden: []string{"d"}}, want: rebuild},
		"a host refuses this authority": {findings: findings{fresh: true, canStart: true, unsure: []string{"d"}}, refusal: "d accepts", forced: rebuild},
		"the last member is elsewhere":  {findings: findings{canStart: true, voters: three(false, false, true)}, refusal: "on c has survived"},
		"the only member is lost": {findings: findings{canStart: true, voters: []voter{{"a", false}}, astray: []string{"d"}},
			want: append(slices.Clone(rebuild), redirectNodes)},
		"a container has no member": {findings: findings{voters: []voter{{"a", false}}}, refusal: "--foreground"},
		"etcd is empty": {findings: findings{hasData: true, hasAuthority: true, issuerWorks: true, majority: true, empty: true},
			want: []step{restoreConfiguration}},
		"all hosts are lost": {findings: findings{fresh: true, canStart: true, hasACME: true},
			want: []step{restoreAuthority, restoreACME, moveIssuer, foundEtcd, restoreConfiguration}},
		"the backup's author is withdrawn": {findings: findings{fresh: true, canStart: true, distrust: "stolen"}, refusal: "stolen", forced: rebuild},
		"the replaced server runs":         {findings: findings{fresh: true, canStart: true, running: []string{"b"}}, refusal: "still runs"},
		"a new host finds a sound etcd":    {findings: findings{fresh: true, canStart: true, majority: true, hasACME: true}, want: []step{restoreACME}},
		"a new host gets its files before it joins": {findings: findings{fresh: true, canStart: true, majority: true, restorable: secret},
			want: []step{restoreFiles}},
		"the only host gets its files before it starts": {findings: findings{fresh: true, canStart: true, restorable: secret},
			want: []step{restoreAuthority, restoreFiles, moveIssuer, foundEtcd, restoreConfiguration}},
		"a survivor lacks a file": {findings: findings{hasData: true, hasAuthority: true, issuerWorks: true, majority: true, restorable: secret},
			want: []step{restoreFiles}},
		"a new host in the perimeter gets only its files": {findings: findings{fresh: true, perimeter: true, canStart: true, majority: true,
			restorable: secret, hasACME: true}, want: []step{restoreFiles, restoreACME}},
		"the perimeter never gets etcd":  {findings: findings{fresh: true, perimeter: true, canStart: true, restorable: secret}, refusal: "perimeter"},
		"a survivor's copy is less safe": {findings: findings{canStart: true, weakened: []string{"strict"}}, refusal: "--backup-only", forced: rebuild},
		"an empty etcd runs beside the real one": {findings: findings{hasData: true, hasAuthority: true, issuerWorks: true, majority: true, empty: true,
			clusters: []string{"a, c", "b"}}, refusal: "one at a, c and another at b", forced: []step{restoreConfiguration}},
		"a rebuild was interrupted": {findings: findings{interrupted: true, hasData: true, hasAuthority: true, issuerWorks: true, majority: true},
			want: rebuild[1:]},
	} {
		c.server = "b"
		steps, err := c.plan(false)
		if !slices.Equal(steps, c.want) || (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: %v, %v; want %v, %q", name, steps, err, c.want, c.refusal)
		}
		if steps, _ = c.plan(true); c.refusal != "" && !slices.Equal(steps, c.forced) {
			t.Errorf("%s, with --force: %v; want %v", name, steps, c.forced)
		}
	}
}

// One node must not be able to shut everybody out of the recovered organisation.
func TestBelievableWithdrawals(t *testing.T) {
	now := time.Now()
	ca, err := trust.OpenAuthority(t.TempDir(), "example", now)
	if err != nil {
		t.Fatal(err)
	}
	got := believable([]*trustv1.Withdrawal{
		{Key: string(trust.KeyOf(ca.Certificate()))},
		{Role: "admin", Name: "ada", AtUnixMs: now.Add(time.Hour).UnixMilli()},
	}, trust.KeyOf(ca.Certificate()), now)
	if len(got) != 1 || got[0].Name != "ada" || !got[0].At.Before(now) {
		t.Errorf("%+v", got)
	}
}

func TestWithdrawalsOfThePerimeterAreLeftOut(t *testing.T) {
	eve := &trustv1.Withdrawal{Role: "admin", Name: "eve"}
	ada := &trustv1.Withdrawal{Role: "admin", Name: "ada"}
	record, leftOut := gatherWithdrawals(trust.Record{}, map[string]*survivor{
		"inside": {withdrawals: []*trustv1.Withdrawal{eve}},
		"edge":   {withdrawals: []*trustv1.Withdrawal{eve, ada}, exposed: true},
	}, "root", time.Now())
	if len(record.Withdrawn) != 1 || record.Withdrawn[0].Name != "eve" || !slices.Equal(leftOut, []string{"ada"}) {
		t.Errorf("%+v is kept, and %q left out", record.Withdrawn, leftOut)
	}
	if said := (findings{leftOut: leftOut}).describe(restoreConfiguration); !strings.Contains(said, `"ada"`) {
		t.Errorf("the plan does not name the withdrawal: %s", said)
	}
}

func TestRevisionsCountWithinOneEtcd(t *testing.T) {
	at := func(identity string, revision int64) *survivor {
		return &survivor{nodes: new(nodev1.NodesResponse), identity: identity, revision: revision}
	}
	found := map[string]*survivor{"outdated": at("first", 900), "slow": at("second", 20), "quick": at("second", 30), "later": at("third", 5),
		"silent": {}, "edge": {nodes: new(nodev1.NodesResponse), exposed: true, revision: 999}}
	got := newestFirst(found, &directoryv1.BackupOrigin{Identity: "second", Succeeds: []string{"first"}})
	if !slices.Equal(got, []string{"later", "quick", "slow"}) {
		t.Errorf("the copies are tried in the order %q", got)
	}
	for revision, want := range map[int64]string{10: "quick", 30: ""} {
		if got := aheadOf(directory.Position{Identity: "second", Revision: revision}, found); got != want {
			t.Errorf("%q is ahead of revision %d, want %q", got, revision, want)
		}
	}
}

func TestLostSinceTheBackup(t *testing.T) {
	server := func(name string, perimeter bool) *directoryv1.Object {
		return &directoryv1.Object{Metadata: &directoryv1.Metadata{Name: name}, Spec: &directoryv1.Object_Server{Server: &directoryv1.Server{Perimeter: perimeter}}}
	}
	backup := []*directoryv1.Object{server("same", true), server("opened", true), server("gone", true), server("closed", false)}
	protections, servers := lostSince(backup, []*directoryv1.Object{server("same", true), server("opened", false), server("closed", true), server("new", false)})
	if !slices.Equal(protections, []string{"`perimeter: true` of Server/opened"}) || !slices.Equal(servers, []string{"gone"}) {
		t.Errorf("the protections %q and the servers %q are lost", protections, servers)
	}
}

func TestRecoveryAsks(t *testing.T) {
	for typed, want := range map[string]bool{"yes\n": true, "\n": false, "no\n": false, "": false} {
		h := &Host{Terminal: strings.NewReader(typed), Out: new(bytes.Buffer)}
		if agreed, err := newPrompter(h).confirm(t.Context(), Recovery{}); agreed != want || (err == nil) != want {
			t.Errorf("%q: %v, %v", typed, agreed, err)
		}
	}
}

func TestBackupRevivesNothingThatASurvivorHasEnded(t *testing.T) {
	state := func(security directoryv1.Security, keys ...string) []*directoryv1.Object {
		account := &directoryv1.Account{}
		for _, name := range keys {
			account.ApiKeys = append(account.ApiKeys, &directoryv1.APIKey{Name: name, Hash: slices.Repeat([]byte(name), 32)})
		}
		return []*directoryv1.Object{
			{Metadata: &directoryv1.Metadata{Name: "o"}, Spec: &directoryv1.Object_Organization{Organization: &directoryv1.Organization{Security: security}}},
			{Metadata: &directoryv1.Metadata{Name: "shop", Guid: "1"}, Spec: &directoryv1.Object_Account{Account: account}},
		}
	}
	got := overNewer(state(directoryv1.Security_SECURITY_UNSPECIFIED, "a", "b"), state(directoryv1.Security_SECURITY_STRICT, "b", "c"))
	keys := got[1].GetAccount().GetApiKeys()
	if got[0].GetOrganization().GetSecurity() != directoryv1.Security_SECURITY_STRICT || len(keys) != 1 || keys[0].GetName() != "b" {
		t.Errorf("got %v, want a strict organisation and only the key b", got)
	}
}
