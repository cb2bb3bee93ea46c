//go:build integration

package console

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// retype replaces some text in the editor and asks for the review.
func retype(t *testing.T, tab *harness.Tab, from, to string) {
	t.Helper()
	var text string
	tab.Eval(`document.getElementById("yaml").value`, &text)
	if !strings.Contains(text, from) {
		t.Fatalf("the editor lacks %q:\n%s", from, text)
	}
	tab.Fill("#yaml", strings.Replace(text, from, to, 1))
	tab.Press("Review")
}

func (d demo) TestApplyAndUndo(t *testing.T) {
	hasCost := func(want string) {
		t.Helper()
		if got := d.Ctl("get", "RoutingGroupConnector", "paris-oslo", "-o", "yaml").OK(t).Stdout; !strings.Contains(got, want) {
			t.Fatalf("the connector lacks %q:\n%s", want, got)
		}
	}
	tab := d.admin(t)
	tab.ExpectStatus(http.StatusBadRequest)
	tab.Open("/configuration")
	tab.Fill("input[type=search]", "PARIS-OSLO")
	tab.Submit("input[type=search]")
	tab.Press("paris-oslo")
	tab.Press("Edit")
	retype(t, tab, "targetGroup: oslo", "targetGroup: atlantis")
	tab.Wait(`document.querySelector("[role=alert]").textContent.includes("atlantis")`)
	retype(t, tab, "atlantis\n  cost: 30", "oslo\n  cost: 5")
	tab.See("cost: 30", "20: paris → berlin → oslo", "5: paris → oslo")
	hasCost("cost: 30")

	tab.Fill("#reason", "The new line is faster")
	tab.Press("Apply")
	tab.See("The change is applied", "The new line is faster", "operator")
	hasCost("cost: 5")

	tab.Press("Undo")
	// The node routes by the change a moment after etcd has it.
	harness.Eventually(t, time.Minute, func() error {
		var text string
		tab.Eval(`document.querySelector("main").innerText`, &text)
		if !strings.Contains(text, "5: paris → oslo\t20: paris → berlin → oslo") {
			tab.Open("undo")
			return fmt.Errorf("the page lacks the effect of the undo:\n%s", text)
		}
		return nil
	})
	tab.Fill("#reason", "It was not")
	tab.Press("Undo")
	tab.See("The change is applied")
	hasCost("cost: 30")
	tab.Open("/configuration/history")
	tab.See("The new line is faster", "It was not")
}

func (d demo) TestTheReviewWarnsOfAClosedListenerAndASmallSize(t *testing.T) {
	tab := d.admin(t)
	tab.Open("/configuration/edit?kind=VirtualServer&name=paris-1-smtp")
	retype(t, tab, "maxMessageSize: 50MiB", "maxMessageSize: 2048")
	tab.See("only 2048 bytes", "such as 2048KB")
	retype(t, tab, "- 127.0.0.1:", "- 127.0.0.2:")
	tab.See("closes the listener 127.0.0.1:", "lets all clients connect to 127.0.0.2:")
}

func (d demo) TestCreateAndDeleteAnAccount(t *testing.T) {
	const password = "four-unrelated-words-8472"
	agree := func(tab *harness.Tab, button, reason string) {
		tab.Fill("#reason", reason)
		tab.Press(button)
		tab.See("The change is applied", reason)
	}
	keys := func() string {
		_, account, _ := strings.Cut(d.Ctl("directory", "backup", "-").OK(t).Stdout, "name: console-scanner\n")
		_, keys, found := strings.Cut(account, "keys:")
		if !found {
			t.Fatalf("the account has no password hash:\n%s", account)
		}
		return keys[:80]
	}
	tab := d.admin(t)
	tab.Open("/configuration?kind=Account")
	tab.Press("New Account")
	tab.Fill("#yaml", "kind: Account\nname: console-scanner\nspec:\n  password: "+password+"\n")
	tab.Press("Review")
	agree(tab, "Apply", "A new scanner")
	before := keys()

	tab.Open("/configuration/edit?kind=Account&name=console-scanner")
	tab.Wait(`!/keys|password/i.test(document.getElementById("yaml").value)`)
	tab.Fill("#yaml", "kind: Account\nname: console-scanner\nspec:\n  disabled: true\n")
	tab.Press("Review")
	agree(tab, "Apply", "It is broken")
	if after := keys(); after != before {
		t.Errorf("the edit has changed the password hash from %s to %s", before, after)
	}

	tab.Press("Account/console-scanner")
	tab.Press("Delete")
	agree(tab, "Delete", "It is gone")
}
