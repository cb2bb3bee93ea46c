//go:build integration

package strict

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/test/e2e/harness"
)

const (
	goodPassword = "Kq7vX2mWp9LtR4zc"
	mayNot       = "the help desk may not"
)

// office has one of each thing that would lead the help desk to more than its tasks.
const office = `
{kind: RecipientPolicy, name: more, spec: {domains: [{domain: all.test}, {domain: cloud.test, shared: true}, {domain: old.test}]}}
---
{kind: Server, name: old, spec: {routingGroup: paris, fqdn: old.example.test, localDelivery: {lmtp: {address: "10.0.0.25:24"}}}}
---
{kind: VirtualServer, name: old, spec: {server: old}}
---
{kind: VirtualServer, name: printers, spec: {server: old, preset: relay, bindings: [":2525"]}}
---
{kind: VirtualServer, name: chosen, spec: {server: old, preset: relay, bindings: [":2525"], clients: [10.7.0.0/24]}}
---
{kind: Recipient, name: dan, spec: {addresses: [dan@example.test], mailbox: {homeServer: inside}}}
---
{kind: Recipient, name: ceo, spec: {addresses: [ceo@example.test, boss@example.test, abuse@example.test, ceo@all.test, chief@example.test],
  mailbox: {homeServer: inside, forwardTo: assistants+ceo@example.test, deliverAndForward: true}}}
---
{kind: Recipient, name: ada, spec: {addresses: [ada@example.test], mailbox: {homeServer: inside}}}
---
{kind: Recipient, name: gil, spec: {addresses: [gil@example.test], mailbox: {homeServer: inside, forwardTo: chief@example.test}}}
---
{kind: Recipient, name: archive, spec: {addresses: [archive@example.test], mailbox: {homeServer: inside}}}
---
{kind: Recipient, name: pat@partner.test, spec: {addresses: [pat@partner.test], contact: {targetAddress: pat@partner.test}}}
---
{kind: Recipient, name: rest, spec: {addresses: [rest@all.test, "*@all.test"], group: {members: [archive]}}}
---
{kind: Recipient, name: sales, spec: {addresses: [sales@example.test], group: {members: [ann]}, restrictions: {acceptFrom: [sales]}}}
---
{kind: Recipient, name: assistants, spec: {addresses: [assistants@example.test], group: {members: [ann, ada]}}}
---
{kind: Recipient, name: journal, spec: {addresses: [journal@example.test], group: {members: [archive, audit, lawyers]}}}
---
{kind: Recipient, name: audit, spec: {addresses: [audit@example.test], group: {members: [archive]}}}
---
{kind: Recipient, name: lawyers, spec: {addresses: [lawyers@example.test], group: {filter: "address ~ *.legal@* or displayName = Lawyer"}}}
---
{kind: Recipient, name: web, spec: {addresses: [webmaster@example.test], group: {members: [ann]}}}
---
{kind: Recipient, name: leads, spec: {addresses: [leads@example.test], group: {members: [ann, ceo]}}}
---
{kind: Recipient, name: senders, spec: {addresses: [senders@example.test], group: {members: [ann]}}}
---
{kind: Recipient, name: interns, spec: {addresses: [interns@example.test], group: {members: [dan, gil]}}}
---
{kind: Recipient, name: news, spec: {addresses: [news@example.test], group: {members: [ann]}, restrictions: {acceptFrom: [leads]}}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: paris, localBridgeheads: [old], addressSpaces: ["*"], smartHosts: ["[10.0.0.26]:25"],
  restrictions: {acceptFrom: [senders, billing@example.test], rejectFrom: [interns]}}}
---
{kind: SMTPConnector, name: branch, spec: {routingGroup: paris, localBridgeheads: [old], addressSpaces: [branch.test],
  remoteTriggered: true, triggerAccounts: [branch]}}
---
{kind: MailRule, name: journal, spec: {action: journal, to: journal@example.test}}
---
{kind: MailRule, name: orders, spec: {match: "recipient ~ order-*@example.test or recipient ~ *@old.test", action: redirect, to: ann@example.test}}
---
{kind: ConsoleUser, name: ada, spec: {role: admin, password: ` + goodPassword + `}}
---
{kind: Account, name: ada, spec: {password: ` + goodPassword + `}}
---
{kind: Account, name: app, spec: {password: ` + goodPassword + `, sendAs: [noreply@example.test]}}
---
{kind: Account, name: stolen, spec: {password: ` + goodPassword + `, sendAs: ["*"], disabled: true}}
---
{kind: Account, name: branch, spec: {password: ` + goodPassword + `}}
---
{kind: Account, name: shop, spec: {password: ` + goodPassword + `, recipient: sales}}
---
{kind: Recipient, name: Hal, spec: {addresses: [h@example.test, hostmaster@example.test], mailbox: {homeServer: inside}}}
---
{kind: Account, name: hal, spec: {password: ` + goodPassword + `}}
---
{kind: Account, name: admin@all.test, spec: {password: ` + goodPassword + `}}
---
{kind: Account, name: Gil, spec: {principals: [GIL@CORP.TEST]}}
---
{kind: Device, name: floor, spec: {addresses: [10.2.0.0/24]}}
`

// newOffice returns a strict organisation, and a node that has the permits of the help desk and none of its own rights.
func newOffice(t *testing.T) node {
	w := newWorld(t)
	w.asAdmin(w.edited("Organization", "example", "signedOrders: true", "security: strict")+"\n---\n"+office, "apply", "-f", "-")
	n := w.node("inside")
	n.admin, _ = w.helpDesk()
	return n
}

// helpDesk issues a certificate, and returns it also as the flags of postroadctl.
func (w *world) helpDesk() (*trust.Identity, []string) {
	files := trust.Files{CA: w.Endpoints().Admin.CA, Cert: filepath.Join(w.TempDir(), "crt"), Key: filepath.Join(w.TempDir(), "key")}
	harness.Must(w.T, w.root.Issue(trust.Name{Organization: "example", Role: trust.RoleHelpDesk, Name: "dan"}, nil, files.Cert, files.Key, time.Now()))
	id, err := trust.Load(files)
	harness.Must(w.T, err)
	return id, []string{"--endpoint", w.Node("inside").Admin, "--ca", files.CA, "--cert", files.Cert, "--key", files.Key}
}

// forge builds a request from lines. A line is a new object, or the key of a stored one and the changes of `postroadctl patch`.
func (n node) forge(lines string) *directoryv1.ApplyRequest {
	n.Helper()
	r := &directoryv1.ApplyRequest{Edited: true}
	for line := range strings.Lines(lines) {
		if strings.HasPrefix(line, "{") {
			r.Objects = append(r.Objects, n.objects(line)...)
			continue
		}
		words := strings.Fields(line)
		kind, name, _ := strings.Cut(words[0], "/")
		o, err := n.Get(n.Context(), kind, name)
		harness.Must(n.T, err)
		directory.HideSecrets(o)
		r.Objects = append(r.Objects, n.patched(o, words[1:]))
	}
	return r
}

func (n node) patched(o *directory.Object, changes []string) *directory.Object {
	n.Helper()
	var patches []document.Patch
	for _, text := range changes {
		password, isSecret := strings.CutPrefix(text, "password=")
		if isSecret {
			text = "password=-"
		}
		p, err := document.ParsePatch(directory.KindOf(o), text, func() (string, error) { return password, nil })
		harness.Must(n.T, err)
		patches = append(patches, p)
	}
	o, err := document.Patched(o, patches, func(kind, name string) (objs []*directory.Object, err error) {
		_, err = n.Read(n.Context(), kind, 0, func(page []*directory.Object, _ int64) error {
			objs = append(objs, page...)
			return nil
		})
		return slices.DeleteFunc(objs, func(o *directory.Object) bool { return name != "" && directory.KeyOf(o).Name != name }), err
	})
	harness.Must(n.T, err)
	return o
}

func (n node) session(method string) context.Context {
	return n.with(trust.Permit{Node: n.name.String(), Method: method, Session: true}, time.Now())
}

func (n node) try(r *directoryv1.ApplyRequest) error { return n.applyAs(n.signed(applies, r), r) }

func (n node) tryDelete(kind, name string) error {
	_, _, err := n.Delete(n.signed(deletes, &directoryv1.DeleteRequest{Kind: kind, Name: name}), kind, name, 0, false)
	return err
}

func (n node) lastChange() int64 {
	entries, err := n.Directory.Log(n.Context(), 1)
	harness.Must(n.T, err)
	return entries[0].GetRevision()
}

func device(spec string) string { return "{kind: Device, name: new, spec: {" + spec + "}}" }

func outsider(name, address, target, more string) string {
	return fmt.Sprintf("{kind: Recipient, name: %q, spec: {addresses: [%q], contact: {targetAddress: %q}, %s}}\nRecipient/sales group.members+=%[1]s",
		name, address, target, more)
}

func TestAMemberRefusesWhatIsBeyondTheHelpDesk(t *testing.T) {
	n := newOffice(t)
	last := n.lastChange()
	const password = " password=" + goodPassword + "2"
	for _, c := range []struct{ change, because string }{
		{"Organization/example postmaster=dan@example.test", "keeps only"},
		{"SMTPConnector/internet disabled=true", "keeps only"},
		{"VirtualServer/printers relay.networks+=10.0.0.0/8", "keeps only"},
		{"{kind: MailRule, name: copy, spec: {action: journal, to: dan@example.test}}", "keeps only"},
		{"{kind: ConsoleUser, name: dan, spec: {role: admin, password: " + goodPassword + "}}", "keeps only"},
		{"ConsoleUser/ada" + password, "keeps only"},
		{"ConsoleUser/ada password=" + goodPassword, "keeps only"}, // a right guess changes nothing, and must fail like a wrong one

		{device("addresses: [10.1.0.0/24]"), "not a single private"},
		{device("addresses: [10.1.0.1-10.1.0.9]"), "not a single private"},
		{device("addresses: [198.51.100.7]"), "not a single private"},
		{device("addresses: ['::ffff:198.51.100.7']"), "not a single private"},
		{device("addresses: [127.0.0.1]"), "not a single private"},
		{device("addresses: [10.1.0.1, 10.1.0.2, 10.1.0.3, 10.1.0.4, 10.1.0.5]"), "more than 4"},
		{device("addresses: [10.1.0.1]") + "\n{kind: Device, name: two, spec: {addresses: [10.1.0.2]}}", "several devices"},
		{device("addresses: [10.1.0.1], virtualServers: [mx]"), "relay at VirtualServer/mx"},
		{device("addresses: [10.1.0.1], virtualServers: [chosen]"), "relay at VirtualServer/chosen"},
		{device("addresses: [10.7.0.9]"), "relay at VirtualServer/chosen"},
		{device("addresses: [10.0.0.25]"), "Server/old names"},
		{device("addresses: [10.0.0.26]"), "SMTPConnector/internet names"},
		{"{kind: Device, name: new, label: git, spec: {addresses: [10.1.0.1]}}", "change more"},
		{"Device/floor addresses=[10.2.0.1]", "not a single private"},

		{"Account/app" + password, "send as noreply@"},
		{"Account/app password=" + goodPassword, "send as noreply@"},
		{"Account/app sendAs=[]" + password, "change more"},
		{"Account/shop" + password, "send as the distribution group"},
		{"Account/branch" + password, "fetch the mail"},
		{"Account/ada" + password, "web console"},
		{"Account/hal" + password, "hostmaster@example.test is reserved"},
		{"Account/admin@all.test" + password, "admin@all.test is reserved"},
		{"Account/Gil" + password, "signs in without one"},
		{"Account/stolen disabled=false", "unlock"},
		{"Account/ann sendAs+=ceo@example.test", "change more"},
		{"{kind: Account, name: ann, spec: {apiKeys: [{name: mine, hash: " + strings.Repeat("A", 43) + "=}]}}", "change more"},
		{"Account/ann recipient=ceo", "change more"},
		{"Account/ann principals+=DAN@CORP.TEST", "change more"},
		{"{kind: Account, name: dan, spec: {password: " + goodPassword + ", recipient: ceo}}", "more settings"},
		{"{kind: Account, name: ceo@example.test, spec: {password: " + goodPassword + "}}", "no person of that name"},
		{"{kind: Account, name: sales, spec: {password: " + goodPassword + "}}", "no person of that name"},
		{"{kind: Account, name: pat@partner.test, spec: {password: " + goodPassword + "}}", "no person of that name"},

		{"Recipient/ceo mailbox.forwardTo=dan@example.test", "change more"},
		{"Recipient/pat@partner.test contact.copyTo+=dan@example.test", "change more"},
		{"Recipient/dan displayName=Lawyer", "change more"},
		{"Recipient/news restrictions.acceptFrom=[]", "change more"},
		{"Recipient/sales group.filter=type=mailbox", "change more"},
		{"{kind: Recipient, name: dan, source: {name: corp}, spec: {addresses: [dan@example.test], mailbox: {homeServer: inside}}}", "change more"},
		{"Recipient/dan addresses=[x@example.test,dan@example.test]", "primary address"},
		{"Recipient/ceo addresses-=ceo@example.test", "primary address"},
		{"Recipient/dan addresses+=BOSS@example.test\nRecipient/ceo addresses-=boss@example.test", "belongs to Recipient/ceo"},
		{"Recipient/dan addresses+=ceo+bank@example.test", "Recipient/ceo gets that mail"},
		{"Recipient/dan addresses+=invoices@all.test", "Recipient/rest gets that mail"},
		{"Recipient/ceo addresses-=ceo@all.test", "Recipient/rest gets that mail"},
		{"Recipient/dan addresses+=*@example.test", "catch-all"},
		{"Recipient/dan addresses+=ceo@cloud.test", "shared"},
		{"Recipient/dan addresses+=support@bank.test", "none of your mail domains"},
		{"Recipient/dan addresses+=root@inside.example.test", "none of your mail domains"},
		{"Recipient/dan addresses+=Postmaster@example.test", "reserved"},
		{"Recipient/dan addresses+=admin@example.test", "reserved"},
		{"Recipient/ceo addresses-=abuse@example.test", "reserved"},
		{"Recipient/dan addresses+=noreply@example.test", "`sendAs` of Account/app"},
		{"Recipient/dan addresses+=billing@example.test", "`acceptFrom` of SMTPConnector/internet"},
		{"Recipient/dan addresses+=order-7@example.test", "pattern order-*@"},
		{"Recipient/dan addresses+=ceo@old.test", "pattern *@old.test"},
		{"Recipient/ceo addresses-=chief@example.test", "`forwardTo` of Recipient/gil"},
		{"Recipient/dan addresses+=dan.legal@example.test", "filter of Recipient/lawyers"},

		{"Recipient/journal group.members+=dan", "`to` of MailRule/journal"},
		{"Recipient/audit group.members+=dan", "`to` of MailRule/journal"},
		{"Recipient/audit group.members+=sales", "`to` of MailRule/journal"},
		{"Recipient/journal group.members-=archive", "`to` of MailRule/journal"},
		{"Recipient/assistants group.members+=dan", "`forwardTo` of Recipient/ceo"},
		{"Recipient/rest group.members+=dan", "catch-all"},
		{"Recipient/web group.members+=dan", "reserved"},
		{"Recipient/leads group.members+=dan", "`acceptFrom` of Recipient/news"},
		{"Recipient/senders group.members+=dan", "`acceptFrom` of SMTPConnector/internet"},
		{"Recipient/interns group.members-=dan", "`rejectFrom` of SMTPConnector/internet"},

		{"{kind: Recipient, name: eve, spec: {addresses: [eve@example.test], mailbox: {homeServer: inside}}}", "outside members"},
		{outsider("help@bank.test", "help@bank.test", "dan@example.test", ""), "outside members"},
		{outsider("eve@cloud.test", "eve@cloud.test", "eve@cloud.test", ""), "domain of your own"},
		{outsider("root@inside.example.test", "root@inside.example.test", "root@inside.example.test", ""), "domain of your own"},
		{outsider("app", "help@bank.test", "help@bank.test", ""), "named after its address"},
		{outsider("eve@bank.test", "eve@bank.test", "eve@bank.test", "displayName: Lawyer"), "filter of Recipient/lawyers"},
	} {
		r := n.forge(c.change)
		dry := proto.CloneOf(r)
		dry.DryRun = true
		for way, err := range map[string]error{"signed": n.try(r), "dry run": n.try(dry), "session": n.applyAs(n.session(applies), r)} {
			n.refused(way+": "+c.change, err, mayNot)
			n.refused(way+": "+c.change, err, c.because)
		}
	}
	n.otherWaysAreClosed(last)
	if n.lastChange() != last {
		t.Errorf("a refused change was made:\n%s", n.asAdmin("", "directory", "log").Stdout)
	}
}

func (n node) otherWaysAreClosed(last int64) {
	for _, key := range []string{"Recipient/gil", "Account/ann", "MailRule/journal", "ConsoleUser/ada", "Device/floor"} {
		kind, name, _ := strings.Cut(key, "/")
		n.refused("delete "+key, n.tryDelete(kind, name), mayNot)
	}
	hashed := n.forge("Account/ann")
	hashed.Objects[0].GetAccount().Keys = &directoryv1.ScramKeys{Iterations: 1 << 30}
	n.refused("a hash", n.try(hashed), "password hash")
	n.refused("a weak password", n.try(n.forge("Account/ann password=password1")), "is weak")
	unchanged := n.forge("Recipient/dan").GetObjects()
	n.refused("a file", n.try(&directoryv1.ApplyRequest{Objects: unchanged, Files: []*directoryv1.File{{Name: "x", Objects: 1, Mounted: true}}}), "apply files")
	n.refused("detach", n.try(&directoryv1.ApplyRequest{Objects: unchanged, Detach: true}), "apply files")

	_, _, err := n.Undo(n.signed(directoryv1.DirectoryService_Undo_FullMethodName, &directoryv1.UndoRequest{Revision: last}), last, false, false)
	n.refused("undo", err, "is no administrator")
	_, _, err = n.Restore(n.signed(restores, &directoryv1.RestoreRequest{Objects: unchanged}), nil, nil, 0, false)
	n.refused("restore", err, "is no administrator")
	n.refused("objects of the node", n.applyOwn(n.showing(n.session(applies), applies), device("addresses: [10.1.0.1]")), mayNot)

	old := n.node("old")
	old.admin = n.admin
	n.refused("a transaction", old.put(old.session(applies), device("addresses: [10.1.0.1]")), noRaw)
	mx := n.node("mx")
	mx.admin = n.admin
	for _, method := range []string{applies, directoryv1.DirectoryService_Backup_FullMethodName} {
		if mx.seesSecrets(mx.session(method)) {
			n.Errorf("the permit for %s shows secrets", method)
		}
	}
}

func TestTheHelpDeskWorksOnTheCommandLine(t *testing.T) {
	n := newOffice(t)
	_, flags := n.helpDesk()
	run := func(command string) harness.Result {
		return harness.Ctl(t, goodPassword+"\n", append(strings.Fields(command), flags...)...)
	}
	for _, command := range []string{
		"device allow scanner 10.1.0.40", "patch Device scanner addresses+=fd00::40 virtualServers+=printers", "device remove scanner",
		"patch Device floor owner=Facilities",
		"patch Account app disabled=true", "patch Account ann disabled=true", "patch Account ann disabled=false password=-",
		"patch Recipient dan addresses+=help@example.test", "patch Recipient ceo addresses-=boss@example.test",
		"patch Recipient sales group.members+=dan", "patch Recipient leads group.members-=ann", "patch Recipient assistants group.members-=ann",
		"patch Recipient interns group.members+=ann",
	} {
		last := n.lastChange()
		run(command).OK(t)
		if n.lastChange() == last {
			t.Errorf("%s has changed nothing", command)
		}
	}
	harness.Must(t, n.try(n.forge(outsider("kim@partner.test", "kim@partner.test", "kim@partner.test", "displayName: Kim"))))
	harness.Must(t, n.try(n.forge("{kind: Account, name: dan, spec: {password: "+goodPassword+"}}")))
	for _, name := range []string{"ann", "dan"} {
		o, err := n.Get(t.Context(), directory.KindAccount, name)
		if err != nil || !directory.VerifyPassword(o.GetAccount().GetKeys(), goodPassword) {
			t.Errorf("%s lacks the new password: %v", name, err)
		}
	}

	t.Log("an alias that was removed can only go back")
	n.refused("the second step of a move", run("patch Recipient dan addresses+=boss@example.test").Err(), "has belonged to Recipient/ceo")
	n.refused("with a tag", run("patch Recipient dan addresses+=boss+bank@example.test").Err(), "has belonged to Recipient/ceo")
	run("patch Recipient ceo addresses+=boss@example.test").OK(t)

	t.Log("of all actions on mail, only a resend is allowed")
	run("message resend --node mx --filter size>0 --dry-run").OK(t)
	n.refused("a filter on headers", run("message resend --filter header.subject=x --dry-run").Err(), "needs the role admin")
	n.refused("a deletion", run("message delete --filter size>0 --reason x --no-ndr --dry-run").Err(), "needs the role operator")

	t.Log("some settings close a whole task")
	n.asAdmin("", "patch", "VirtualServer", "old", "senderPolicy.anyAddress=true", "unresolvedHost=legacy.example.net", "authentication.dovecotSocket=/run/a")
	n.refused("any sender", run("patch Account ann password=-").Err(), "anyAddress of VirtualServer/old")
	n.refused("unknown addresses", run("patch Recipient dan addresses+=new@example.test").Err(), "legacy.example.net")
	n.refused("Dovecot", n.try(n.forge("{kind: Account, name: ceo, spec: {password: "+goodPassword+"}}")), "to Dovecot")
}

func TestTheHelpDeskEndsNoLockOfAMountedFile(t *testing.T) {
	n := newOffice(t)
	admin := n.node("inside")
	mount := func(disabled bool) {
		objs := n.objects(fmt.Sprintf("{kind: Account, name: dan, spec: {password: %s, disabled: %t}}", goodPassword, disabled))
		harness.Must(t, admin.try(&directoryv1.ApplyRequest{Objects: objs, Files: []*directoryv1.File{{Name: "/mail.yaml", Objects: 1, Mounted: true}}}))
	}
	const lock, unlock = "Account/dan disabled=true", "Account/dan disabled=false"
	mount(true)
	n.refused("the file's lock", n.try(n.forge(unlock)), "/mail.yaml disables it")
	mount(false)
	for _, change := range []string{lock, unlock, lock} {
		harness.Must(t, n.try(n.forge(change)))
	}
	mount(true)
	n.refused("a lock that the file repeats", n.try(n.forge(unlock)), "/mail.yaml disables it")
	harness.Must(t, admin.try(n.forge(unlock)))
}

func TestTheLogShowsThatASecretHasChanged(t *testing.T) {
	n := newOffice(t)
	_, flags := n.helpDesk()
	asHelpDesk := func(command string) string {
		return harness.Ctl(t, goodPassword+"2\n", append(strings.Fields(command), flags...)...).OK(t).Stdout
	}
	shows := func(inLog, inDiff string) {
		t.Helper()
		diff := fmt.Sprint("directory diff ", n.lastChange())
		harness.Has(t, asHelpDesk("directory log --limit 1"), inLog)
		harness.Has(t, asHelpDesk(diff), inDiff)
		harness.Has(t, asHelpDesk(diff+" -o json")+asHelpDesk("directory log -o json"), "!"+goodPassword, `!"stored_key"`, "!PRIVATE KEY")
	}
	asHelpDesk("patch Account ann password=-")
	shows("Account/ann (password changed)", "+ # password changed")
	n.asAdmin("", "directory", "undo", fmt.Sprint(n.lastChange()))
	shows("Account/ann (password changed)", "+ # password changed")
	asHelpDesk("patch Account ann disabled=true")
	shows("!password", "!password")

	t.Log("other objects of the same change do not hide it")
	harness.Must(t, n.try(n.forge("Account/app disabled=true\nAccount/branch disabled=true\n{kind: Account, name: dan, spec: {password: "+goodPassword+"}}")))
	shows("Account/dan (password set), Account/app and 1 more", "+ # password set")

	n.asAdmin(goodPassword+"3", "patch", "ConsoleUser", "ada", "password=-")
	shows("ConsoleUser/ada (password changed)", "+ # password changed")
	n.asAdmin("", "api-keys", "app", "--add", "web")
	shows("Account/app (apiKeys[web] set)", "+ # apiKeys[web] set")
	n.asAdmin("", "api-keys", "app", "--withdraw", "web")
	shows("Account/app (apiKeys[web] removed)", "- # apiKeys[web] removed")
	n.asAdmin("", "dkim", "create", "example.test")
	shows("(privateKey set)", "+ # privateKey set")
	srs := "{kind: SRS, name: srs, spec: {domain: example.test, secrets: [" + goodPassword + "%s]}}"
	n.asAdmin(fmt.Sprintf(srs, goodPassword), "apply", "-f", "-")
	n.asAdmin(fmt.Sprintf(srs, "ANotherSecretOfSRS"), "apply", "-f", "-")
	shows("SRS/srs (secrets changed)", "+ # secrets changed")
}

// Without strict, a node may write by itself, and so could do it for a caller who signs nothing.
func TestANodeLendsTheHelpDeskNoRights(t *testing.T) {
	w := newWorld(t)
	id, flags := w.helpDesk()
	config := w.holder(*id.Certificate()).config
	config.ServerName = "127.0.0.1"
	conn, err := grpc.NewClient(w.Node("inside").Admin, grpc.WithTransportCredentials(credentials.NewTLS(config)))
	harness.Must(t, err)
	defer conn.Close()
	api, request := directoryv1.NewDirectoryServiceClient(conn), node{holder: holder{world: w}}.request(notStrict)
	_, err = api.Apply(t.Context(), request)
	w.refused("no signature", err, mayNot)
	_, err = api.Apply(metadata.AppendToOutgoingContext(t.Context(), trust.DelegationKey, "{}"), request)
	w.refused("a broken signature", err, mayNot)
	_, err = api.Delete(t.Context(), &directoryv1.DeleteRequest{Kind: directory.KindAccount, Name: "ann"})
	w.refused("a deletion", err, mayNot)
	_, err = queuev1.NewQueueServiceClient(conn).Act(t.Context(), &queuev1.ActRequest{Action: queuev1.Action_ACTION_RESEND, Filter: "size > 0", To: "a.test"})
	w.refused("a resend to another place", err, "needs the role operator")
	_, err = queuev1.NewQueueServiceClient(conn).Header(t.Context(), &queuev1.HeaderRequest{})
	w.refused("a header", err, "needs the role admin")
	w.Change("patch", "VirtualServer", "inside", "senderPolicy.anyAddress=true").OK(t)
	w.refused("a password", harness.Ctl(t, goodPassword+"\n", append([]string{"patch", "Account", "ann", "password=-"}, flags...)...).Err(), "send as others")
	w.holder(*id.Certificate()).opensNothing("the help desk")
}
