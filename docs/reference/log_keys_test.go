package reference

import (
	"encoding/json"
	"go/ast"
	"go/types"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// commonKeys are written by the encoder, and by the logger that all parts of a node share.
var commonKeys = []string{"level", "ts", "part", "event", "node"}

// neverTwice has the events whose source names a key twice although no line does.
var neverTwice = map[string]string{
	"admin_change name":      "each kind of request has its own branch",
	"smtp_auth_failed cause": "refuse adds a cause only to temporary refusals, and the callers only to permanent ones",
	"closing part":           "the node's own logger has no name",
	"stopping part":          "the node's own logger has no name",
	"stop_overdue part":      "the node's own logger has no name",
}

// valueTypes has the type of the value for each function that takes a key. A search engine tells dates from other strings.
var valueTypes = map[string]string{
	"zap.String": "string", "zap.Stringer": "string", "zap.ByteString": "string", "zap.Binary": "string", "zap.Duration": "string",
	"zap.NamedError": "string", "zap.Time": "date", "zap.Bool": "boolean", "zap.Strings": "array", "zap.Int64s": "array",
	"zap.Int": "number", "zap.Int64": "number", "zap.Uint32": "number", "zap.Uint64": "number",
	"to.AddString": "string", "to.AddInt64": "number", "to.AddUint64": "number", "to.AddArray": "array",
	"l.id": "string", "r.server": "string", "timeField": "date",
}

// anyTypes has the types of the keys that are written with zap.Any.
var anyTypes = map[string]string{"panic": "string", "addresses": "array", "before": "array", "table": "object"}

// logField is a key of a log line. Its type is empty if the tables above lack it.
type logField struct{ key, valueType string }

// fieldsIn lists the fields that a piece of source makes.
func fieldsIn(n ast.Node) (fields []logField) {
	ast.Inspect(n, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			if f, ok := fieldOf(n); ok {
				fields = append(fields, f)
			}
		case *ast.RangeStmt:
			fields = append(fields, tableFields(n)...)
		}
		return true
	})
	return fields
}

func fieldOf(call *ast.CallExpr) (_ logField, ok bool) {
	name := types.ExprString(call.Fun)
	if name == "zap.Error" {
		return logField{"error", "string"}, true
	}
	i := slices.IndexFunc(call.Args[:min(len(call.Args), 2)], func(a ast.Expr) bool { return text(a) != "" })
	if i < 0 || valueTypes[name] == "" && !ofZap(call) {
		return logField{}, false
	}
	key := text(call.Args[i])
	if name == "zap.Any" {
		return logField{key, anyTypes[key]}, true
	}
	return logField{key, valueTypes[name]}, true
}

// tableFields lists the fields of a loop that writes pairs of a key and a string.
func tableFields(loop *ast.RangeStmt) (fields []logField) {
	table, ok := loop.X.(*ast.CompositeLit)
	writes := false
	ast.Inspect(loop.Body, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok {
			writes = writes || slices.Contains([]string{"zap.String", "to.AddString"}, types.ExprString(call.Fun))
		}
		return true
	})
	if !ok || !writes {
		return nil
	}
	for _, row := range table.Elts {
		if pair, ok := row.(*ast.CompositeLit); ok {
			fields = append(fields, logField{text(pair.Elts[0]), "string"})
		}
	}
	return fields
}

func keysIn(n ast.Node) (keys []string) {
	for _, f := range fieldsIn(n) {
		keys = append(keys, f.key)
	}
	return keys
}

// spreadKeys are the keys that a function has put into the variable that a call spreads.
func spreadKeys(f *ast.FuncDecl, call *ast.CallExpr) (keys []string) {
	if !call.Ellipsis.IsValid() {
		return nil
	}
	ast.Inspect(f.Body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			if isIdent(n.Lhs[0], "fields") {
				keys = append(keys, keysIn(n)...)
			}
		case *ast.RangeStmt:
			for _, field := range tableFields(n) {
				keys = append(keys, field.key)
			}
		}
		return true
	})
	return keys
}

// addedKey is a key that Logger.With adds to the logger from.
type addedKey struct{ key, from string }

// addedKeys finds them by package. It leaves out the loggers in local variables.
func addedKeys(files []*ast.File) map[string][]addedKey {
	added := map[string][]addedKey{}
	for _, file := range files {
		ast.Inspect(file, func(n ast.Node) bool {
			if set, ok := n.(*ast.AssignStmt); ok && isIdent(set.Lhs[0], "log") {
				return false
			}
			if call, ok := n.(*ast.CallExpr); ok && (called(call) == "With" || called(call) == "WithLazy") {
				for _, key := range keysIn(call) {
					added[file.Name.Name] = append(added[file.Name.Name], addedKey{key, loggerOf(call)})
				}
			}
			return true
		})
	}
	return added
}

// loggerOf returns the expression of the logger that a call uses. A function that logs for its caller gets it as an argument.
func loggerOf(call *ast.CallExpr) string {
	for _, a := range call.Args {
		if name := types.ExprString(a); name == "log" || strings.HasSuffix(name, ".log") {
			return name
		}
	}
	return strings.TrimSuffix(types.ExprString(call.Fun), "."+called(call))
}

// inheritedKeys are the keys that a call's logger may have. A package gets its logger in a field Logger. Each of its
// other loggers is taken to have all keys that the package adds, except those that are added to that very logger.
func inheritedKeys(added []addedKey, f *ast.FuncDecl, call *ast.CallExpr) (keys []string) {
	logger := loggerOf(call)
	if strings.Contains(logger, ".Logger") {
		return nil
	}
	if logger == "log" {
		ast.Inspect(f.Body, func(n ast.Node) bool {
			if set, ok := n.(*ast.AssignStmt); ok && isIdent(set.Lhs[0], "log") {
				keys = append(keys, keysIn(set)...)
			}
			return true
		})
		return keys
	}
	for _, a := range added {
		if a.from != logger && !slices.Contains(commonKeys, a.key) {
			keys = append(keys, a.key)
		}
	}
	return distinct(keys)
}

func distinct(keys []string) []string { return slices.Compact(slices.Sorted(slices.Values(keys))) }

// JSON parsers keep the last of two equal keys, so a second key `level` would hide the log level.
func TestNoLogLineHasAKeyTwice(t *testing.T) {
	files := sources(t)
	added := addedKeys(files)
	wrappers := map[string][]string{}
	eachFunction(files, func(f *ast.FuncDecl) {
		if takesEvent(f) {
			wrappers[f.Name.Name] = distinct(append(wrappers[f.Name.Name], keysIn(f.Body)...))
		}
	})
	twice := map[string]bool{}
	check := func(event string, keys ...[]string) {
		seen := map[string]bool{}
		for _, key := range slices.Concat(commonKeys, slices.Concat(keys...)) {
			if seen[key] {
				twice[event+" "+key] = true
			}
			seen[key] = true
		}
	}
	for _, file := range files {
		eachFunction([]*ast.File{file}, func(f *ast.FuncDecl) {
			if f.Name.Name == "MarshalLogObject" {
				check("message", keysIn(f.Body))
			}
			ast.Inspect(f.Body, func(n ast.Node) bool {
				call, ok := n.(*ast.CallExpr)
				if !ok || loggers[called(call)] == "" && wrappers[called(call)] == nil {
					return true
				}
				for _, event := range eventsOf(f, call) {
					check(event, inheritedKeys(added[file.Name.Name], f, call), wrappers[called(call)], spreadKeys(f, call), keysIn(call))
				}
				return true
			})
		})
	}
	for _, found := range slices.Sorted(maps.Keys(twice)) {
		event, key, _ := strings.Cut(found, " ")
		if neverTwice[found] == "" {
			t.Errorf("the event %s has the key %s twice; give the event's own value another key", event, key)
		}
	}
	for exception := range neverTwice {
		if !twice[exception] {
			t.Errorf("neverTwice no longer needs %q", exception)
		}
	}
}

// The keys in the manual's index template are released. A new key with several types would break the indexes that exist.
func TestKeysWithSeveralTypesAreMapped(t *testing.T) {
	typesOf := map[string][]string{}
	for _, file := range sources(t) {
		for _, f := range fieldsIn(file) {
			if f.valueType == "" {
				t.Errorf("the type of the key %s is not known; add it to valueTypes or anyTypes", f.key)
			}
			typesOf[f.key] = distinct(append(typesOf[f.key], f.valueType))
		}
	}
	mapped := indexTemplate(t)
	for _, key := range slices.Sorted(maps.Keys(typesOf)) {
		all := typesOf[key]
		if len(all) == 1 {
			continue
		}
		want := map[string]any{"type": "keyword"} // It takes numbers, booleans and arrays too.
		if slices.Contains(all, "object") {
			want = map[string]any{"type": "object", "enabled": false}
		}
		if !maps.Equal(mapped[key], want) {
			t.Errorf("the key %s has the types %v, and docs/monitoring.md does not map it as %v; give a new value a key of its own", key, all, want)
		}
		delete(mapped, key)
	}
	for key := range mapped {
		t.Errorf("docs/monitoring.md maps the key %s, which has the types %v", key, typesOf[key])
	}
}

// indexTemplate returns the mapping of each key from the manual.
func indexTemplate(t *testing.T) map[string]map[string]any {
	t.Helper()
	page, err := os.ReadFile("../monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	_, body, _ := strings.Cut(string(page), "PUT _index_template/postroad\n")
	body, _, _ = strings.Cut(body, "```")
	var request struct {
		Template struct {
			Mappings struct{ Properties map[string]map[string]any }
		}
	}
	if err := json.Unmarshal([]byte(body), &request); err != nil {
		t.Errorf("the index template in docs/monitoring.md: %v", err)
	}
	return request.Template.Mappings.Properties
}
