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
	"movein/maillog/exchange_proxy.go":      "the log of Exchange",
	"movein/maillog/postfix":                "the log of Postfix",
	"node/outbound/signin/problem.go":       "the OAuth library, and providers",
	"node/cluster/gossip/dial.go":           "gRPC",
	"node/authority/issuer/wire.go":         "crypto/tls",
	"node/authority/member/join.go":         "crypto/tls",
	"node/authority/member/ports.go":        "net/http",
	"node/config.go":                        "encoding/json",
	"node/inbound/smtpd/olddevices.go":      "crypto/tls",
	"node/outbound/deliver/certificate.go":  "crypto/tls, and other mail servers",
	"node/queue/schedule/tag_kind.go":       "the spool of version 0.3.0",
	"store/directory/document/documents.go": "the YAML library",
	"store/ldap/errors.go":                  "the LDAP library",
}

// searchesWords matches a line that searches the text of an error, or any text for several words.
var searchesWords = regexp.MustCompile(`strings\.(Contains|HasPrefix|HasSuffix|Cut|CutPrefix|CutSuffix|Index|LastIndex)\(` +
	`([\w.]+\.(Error|Message)\(\), |[\w.()\[\]]+, "[^"]*[a-z] [a-z])|(Error|Message)\(\) [!=]= "[a-z]`)

// A verdict that depends on a sentence changes when somebody rewords the sentence.
func TestCausesAreNotReadFromSentences(t *testing.T) {
	exempt := append(slices.Collect(maps.Keys(foreignReaders)), "internal/phrase/")
	for _, root := range []string{"cmd", "internal", "movein", "node", "store"} {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") ||
				slices.ContainsFunc(exempt, func(prefix string) bool { return strings.HasPrefix(path, prefix) }) {
				return err
			}
			text, err := os.ReadFile(path)
			for i, line := range strings.Split(string(text), "\n") {
				if searchesWords.MatchString(line) {
					t.Errorf("%s:%d reads a sentence; pass the cause as a value, or use internal/phrase if it comes from another process", path, i+1)
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
