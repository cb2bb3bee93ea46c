package doctor

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

// declaration has the texts and the names in one function or constant of the judges.
type declaration struct{ texts, names []string }

func declarations(t *testing.T) map[string]*declaration {
	t.Helper()
	own, _ := filepath.Glob("*.go")
	exams, _ := filepath.Glob("../examine/*.go")
	all := map[string]*declaration{}
	add := func(name string, root ast.Node) {
		if all[name] == nil {
			all[name] = &declaration{}
		}
		d := all[name]
		ast.Inspect(root, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.KeyValueExpr: // the manual's page is not printed
				key, _ := n.Key.(*ast.Ident)
				return key == nil || key.Name != "Explanation"
			case *ast.Ident:
				d.names = append(d.names, n.Name)
			case *ast.BasicLit:
				text, _ := strconv.Unquote(n.Value)
				d.texts = append(d.texts, text)
			}
			return true
		})
	}
	for _, path := range slices.Concat(own, exams) {
		if strings.HasSuffix(path, "_test.go") || path == "image.go" {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			switch decl := decl.(type) {
			case *ast.FuncDecl:
				add(path+":"+decl.Name.Name, decl)
			case *ast.GenDecl:
				for _, spec := range decl.Specs {
					if v, ok := spec.(*ast.ValueSpec); ok {
						add(v.Names[0].Name, v)
					}
				}
			}
		}
	}
	return all
}

// Each declaration that names a tool of a host is listed with its checks, and each of these has a cure for the image.
func TestEveryCureWorksInTheImage(t *testing.T) {
	checksOf := map[string][]string{
		// The image skips these two checks.
		"../examine/other_mta.go:otherMTAs": nil, "../examine/other_mta.go:judgeMTAs": nil, "../examine/other_mta.go:cannotAskSystemd": nil,
		"../examine/member_key.go:memberKey":  nil,
		"applyBegins":                         nil, // see TestCuresInTheImage
		"rescueFolder":                        {CertWithdrawn},
		"acme.go:Orders":                      {ACMEFailing},
		"backups.go:backupsOf":                {BackupOverdue, BackupCopyFails},
		"clones.go:Cloned":                    {NodeCloned},
		"startMember":                         {EtcdDown, EtcdMemberDown, EtcdForeignMember},
		"ifItStops":                           {EtcdMemberDown},
		"etcd.go:foreignMember":               {EtcdForeignMember},
		"host.go:Passwords":                   {PasswordFile},
		"host.go:CannotListen":                {PortTaken},
		"host.go:Unwritable":                  {DataFolder},
		"host.go:MissingFolder":               {DataFolder},
		"host.go:Resources":                   {DiskFull},
		"host.go:Clocks":                      {ClockWrong},
		"host.go:letRead":                     {ConfigInvalid, CertUnreadable},
		"killed.go:Killed":                    {NodeKilled},
		"network.go:silenceCure":              {NodeSilent},
		"failed.go:BadmailFound":              {Badmail},
		"network.go:network":                  {PathMTU},
		"single_points.go:CAKey":              {CAKeyOnHost},
		"slow_disk.go:SlowDisk":               {DiskSlow},
		"store_users.go:JudgeStoreUsers":      {LMTPUser},
		"stores.go:JudgeMilters":              {Milter},
		"stores.go:JudgeAuthSockets":          {DovecotAuth},
		"stores.go:JudgeMailFolders":          {MailFolder},
		"windows.go:JudgeWindowsSignIns":      {WindowsAuth},
		"world_outbound.go:finding":           {LMTP},
		"../examine/world_peers.go:answersOf": {LMTP},
		"strict.go:strict":                    {StrictIgnored},
	}
	for name, d := range declarations(t) {
		texts := slices.DeleteFunc(d.texts, func(text string) bool { return !needsHost(text) })
		codes, listed := checksOf[name]
		if listed != (len(texts) > 0) {
			t.Errorf("%s names %q; list it here if and only if it names a tool, and give its check an entry in imageCures", name, texts)
		}
		for _, code := range codes {
			for _, text := range texts {
				f := &doctorv1.Finding{Code: code, Cure: "Do it.", Paste: text}
				ForImage([]*doctorv1.Finding{f})
				if needsHost(f.GetCure() + "\n" + f.GetPaste()) {
					t.Errorf("%s: in the image, the cure of %s is %q and %q", name, code, f.GetCure(), f.GetPaste())
				}
			}
		}
	}
}

func TestCuresInTheImage(t *testing.T) {
	const object = "{kind: MailRule, name: it's}"
	channel := &doctorv1.Finding{Cure: "Apply it. /usr/share/doc/postroad/notices.md has more:", Paste: applyCommand(object)}
	ForImage([]*doctorv1.Finding{channel})
	if channel.GetPaste() != object || !strings.HasPrefix(channel.GetCure(), "Apply it. The manual's page notices.md has more. Add the object") {
		t.Errorf("got %v", channel)
	}

	own := &doctorv1.Finding{Code: ClockWrong, Nodes: []string{"a"}, Paste: "timedatectl set-ntp true"}
	other := &doctorv1.Finding{Code: ClockWrong, Nodes: []string{"b"}, Paste: own.GetPaste()}
	ClusterFacts{Asked: "a", Nodes: []*nodev1.StatusResponse{{}, {}}}.forImage([]*doctorv1.Finding{own, other})
	if needsHost(own.GetCure()+own.GetPaste()) || !strings.Contains(other.GetCure(), "has the package instead, run `timedatectl") {
		t.Errorf("got %v and %v", own, other)
	}

	f := &doctorv1.Finding{Object: "VirtualServer/mx", Cure: "Close it.", Paste: patchCommand("VirtualServer/mx", "relay.only=true")}
	if _, ok := PatchedObject(f); !ok {
		t.Fatalf("%v patches its object", f)
	}
	InMountedFile(f, "/org.yaml")
	if f.GetPaste() != "" || !strings.HasSuffix(f.GetCure(), "mounted file /org.yaml, so make this change in its spec there: relay.only=true") {
		t.Errorf("got %v", f)
	}
}

func TestTheImageAdvisesNoChangeOfTheSecretsCopy(t *testing.T) {
	hop := NextHop{Objects: []string{"SMTPConnector/internet"}, Account: "ada", PasswordFile: "/var/lib/postroad/etc/gmail.secret",
		Hosts: []HostAnswer{{Host: "smtp.gmail.com", Code: SmartHostLogin, Reason: "535 no"}}}
	found := Complete([]string{SmartHostLogin}, JudgeNextHops([]NextHop{hop}))
	ForImage(found)
	const want = "Write the right password into the mounted secret file, or correct credentials.user. Then restart the container."
	if got := found[0].GetCure(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
