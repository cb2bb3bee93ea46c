package admin

import (
	"fmt"
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/vocabulary"
)

func TestEveryNodeMustKnowANewRequireRule(t *testing.T) {
	rule := &directoryv1.MailRule{Match: "size > 0", Action: directoryv1.MailRuleAction_MAIL_RULE_ACTION_REQUIRE, Connectors: []string{"dlp"}}
	added := []directory.Change{{After: &directory.Object{Metadata: &directoryv1.Metadata{Name: "r"}, Spec: &directoryv1.Object_MailRule{MailRule: rule}}}}
	current := &nodev1.StatusResponse{Name: "new", Vocabulary: &nodev1.Vocabulary{Lines: vocabulary.Own().Lines()}}
	previous := &nodev1.StatusResponse{Name: "old", Vocabulary: &nodev1.Vocabulary{Lines: vocabulary.Previous().Lines()}}
	for want, got := range map[string][]directory.Problem{
		"[]":                    unenforceable(added, []*nodev1.StatusResponse{current}, nil),
		"does not know it: old": unenforceable(added, []*nodev1.StatusResponse{current, previous}, nil),
		"follow etcd: away;":    unenforceable(added, []*nodev1.StatusResponse{current}, []string{"away"}),
		"follow etcd: cut, refusing;": unenforceable(added, nil, cutOff([]*nodev1.StatusResponse{
			{Name: "cut"}, {Name: "healthy", DirectoryConnected: true}, {Name: "refusing", DirectoryConnected: true, DirectoryRefused: "reverted"},
		})),
	} {
		if !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("got %v, want %q", got, want)
		}
	}
}
