package conventions

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// foreignReaders are the files and folders that read the words of other software, next to the
// code that uses that software.
var foreignReaders = map[string]string{
	"internal/secret/yaml.go":               "the YAML libraries",
	"internal/syntax/stray.go":              "the YAML library",
	"migration/maillog/exchange_proxy.go":   "the log of Exchange",
	"migration/maillog/postfix":             "the log of Postfix",
	"node/outbound/signin/problem.go":       "the OAuth library, and providers",
	"node/cluster/gossip/dial.go":           "gRPC",
	"node/authority/issuer/wire.go":         "crypto/tls",
	"node/authority/member/join.go":         "crypto/tls",
	"node/authority/member/ports.go":        "net/http",
	"node/config.go":                        "encoding/json",
	"node/inbound/smtpd/olddevices.go":      "crypto/tls",
	"node/outbound/deliver/certificate.go":  "crypto/tls, and other mail servers",
	"node/queue/ondisk/tag_kind.go":         "the spool of version 0.3.0",
	"store/directory/document/documents.go": "the YAML library",
	"store/ldap/errors.go":                  "the LDAP library",
}

// searchesWords matches a line that searches the text of an error, or any text for several words.
var searchesWords = regexp.MustCompile(`strings\.(Contains|HasPrefix|HasSuffix|Cut|CutPrefix|CutSuffix|Index|LastIndex)\(` +
	`([\w.]+\.(Error|Message)\(\), |[\w.()\[\]]+, "[^"]*[a-z] [a-z])|(Error|Message)\(\) [!=]= "[a-z]`)

// matchesWords matches a line that makes a regular expression of several words.
var matchesWords = regexp.MustCompile("(lazyregexp\\.New|regexp\\.MustCompile)\\((`[^`]*|\"[^\"]*)[a-z] [a-z]")

// A verdict that depends on a sentence changes when somebody rewords the sentence.
func TestCausesAreNotReadFromSentences(t *testing.T) {
	atTop(t)
	exempt := append(slices.Collect(maps.Keys(foreignReaders)), "internal/phrase/")
	eachProgramFile(t, func(path, text string) {
		if slices.ContainsFunc(exempt, func(prefix string) bool { return strings.HasPrefix(path, prefix) }) {
			return
		}
		for i, line := range strings.Split(text, "\n") {
			if searchesWords.MatchString(line) || matchesWords.MatchString(line) {
				t.Errorf("%s:%d reads a sentence; pass the cause as a value, or use internal/phrase if it comes from another process", path, i+1)
			}
		}
	})
}

// eachProgramFile visits the Go files of the programs, without their tests.
func eachProgramFile(t *testing.T, visit func(path, text string)) {
	t.Helper()
	for _, root := range []string{"cmd", "internal", "migration", "node", "store"} {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			visit(path, string(text))
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// A phrase that has lost its reader or its writer only keeps a sentence from being improved.
func TestPhrasesOfNodesHaveAWriterAndAReader(t *testing.T) {
	atTop(t)
	source, err := os.ReadFile("internal/phrase/phrase.go")
	if err != nil {
		t.Fatal(err)
	}
	_, list, _ := strings.Cut(string(source), "// Phrases in the answers of nodes")
	list, _, _ = strings.Cut(list, "\n)\n")
	phrases := regexp.MustCompile(`(\w+) +Phrase =`).FindAllStringSubmatch(list, -1)
	if len(phrases) == 0 {
		t.Fatal("phrase.go has no list of the phrases in the answers of nodes")
	}
	uses := map[string]int{}
	use := regexp.MustCompile(`phrase\.(\w+)`)
	eachProgramFile(t, func(_, text string) {
		for _, m := range use.FindAllStringSubmatch(text, -1) {
			uses[m[1]]++
		}
	})
	for _, p := range phrases {
		if uses[p[1]] < 2 {
			t.Errorf("phrase.%s lacks a writer or a reader; remove it", p[1])
		}
	}
}
