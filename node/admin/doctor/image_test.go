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
	"time"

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
		if strings.HasSuffix(path, "_test.go") {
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

// A declaration that names a tool of a host gives advice for the image too, or is listed with the place that does.
func TestEveryCureWorksInTheImage(t *testing.T) {
	elsewhere := []string{
		// The image skips these two checks.
		"../examine/other_mta.go:otherMTAs", "../examine/other_mta.go:judgeMTAs", "../examine/other_mta.go:cannotAskSystemd",
		"../examine/member_key.go:memberKey",
		// The judges that use these words have the advice.
		"startMember", "ifItStops", "words.go:applyCommand", "host.go:letRead", "host.go:shareSecret", "network.go:silenceCure",
		"../examine/world_peers.go:answerOf",
	}
	for name, d := range declarations(t) {
		texts := slices.DeleteFunc(d.texts, func(text string) bool { return !hostTool.MatchString(text) })
		lacksAdvice := len(texts) > 0 && !slices.Contains(d.names, "InImage")
		if lacksAdvice != slices.Contains(elsewhere, name) {
			t.Errorf("%s names %q; set InImage of its finding, and add the finding to samples", name, texts)
		}
	}
}

func TestAnotherHostOfAContainerMayHaveThePackage(t *testing.T) {
	clocks := func(at Place, wrong string) Finding {
		offsets := map[string]Offset{"a": {}, "b": {}, "c": {}}
		offsets[wrong] = Offset{time.Hour, time.Hour}
		return ClusterFacts{Asked: "a", At: at, Nodes: []*nodev1.StatusResponse{{}, {}, {}}}.placed(Clocks("a", offsets))[0]
	}
	for _, f := range []Finding{clocks(inImage, "a"), clocks(inPod, "b")} {
		if hostTool.MatchString(f.Cure + f.Paste) {
			t.Errorf("got %+v", f)
		}
	}
	if f := clocks(inImage, "b"); !strings.Contains(f.Cure, "has the package instead, run `timedatectl") {
		t.Errorf("got %+v", f)
	}
}

func TestAMountedObjectIsChangedInItsFile(t *testing.T) {
	f := &doctorv1.Finding{Object: "VirtualServer/mx", Cure: "Close it.", Paste: patchCommand("VirtualServer/mx", "relay.only=true")}
	if _, ok := PatchedObject(f); !ok {
		t.Fatalf("%v patches its object", f)
	}
	InMountedFile(inImage, f, "/org.yaml")
	if f.GetPaste() != "" || !strings.HasSuffix(f.GetCure(), "mounted file /org.yaml, so make this change in its spec there: relay.only=true") {
		t.Errorf("got %v", f)
	}
}
