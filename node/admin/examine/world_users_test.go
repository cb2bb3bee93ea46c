package examine

import (
	"fmt"
	"strings"
	"testing"
)

func TestRefusedMailboxesAreAskedForAgain(t *testing.T) {
	var yaml strings.Builder
	for i := range 2 * mostUsers {
		fmt.Fprintf(&yaml, "---\n{kind: Recipient, name: u%d, spec: {addresses: [u%[1]d@example.com], mailbox: {homeServer: paris-1}}}\n", i)
	}
	r := newWorldRig(t, internetHost+yaml.String(), internetZone, "192.0.2.1")
	r.node.refusedUsers.Store(map[string]bool{"u7@example.com": true, "deleted@example.com": true})
	users, total, err := r.node.newWorld().someUsers()
	if err != nil || len(users) != mostUsers || total != 2*mostUsers {
		t.Fatalf("%d of %d mailboxes, %v", len(users), total, err)
	}
	if all := fmt.Sprint(users); users[0].String() != "u7@example.com" || strings.Count(all, "u7@") != 1 || strings.Contains(all, "deleted") {
		t.Errorf("got %s", all)
	}
}
