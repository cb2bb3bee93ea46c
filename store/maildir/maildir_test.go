package maildir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func person(n byte, name, address string) Recipient {
	return Recipient{GUID: [16]byte{n}, Name: name, Address: address}
}

// root is a folder in which each mailbox that is taken exists, as after a delivery.
type root struct {
	*Root
	t *testing.T
}

func newRoot(t *testing.T) root { return root{New(filepath.Join(t.TempDir(), "maildir")), t} }

func (r root) expect(who Recipient, want string) {
	r.t.Helper()
	if found, err := r.Find(who); err != nil || found != want {
		r.t.Errorf("found %q, %v for %s, want %q", found, err, who.Address, want)
	}
	got, err := r.Take(who)
	if err != nil || got != want {
		r.t.Errorf("took %q, %v for %s, want %q", got, err, who.Address, want)
	}
	if err := os.MkdirAll(filepath.Join(r.path, got), 0o700); err != nil {
		r.t.Fatal(err)
	}
}

func (r root) remove(folder string) {
	r.t.Helper()
	if err := os.RemoveAll(filepath.Join(r.path, folder)); err != nil {
		r.t.Fatal(err)
	}
}

// restarted is the same folder after a restart of the node.
func (r root) restarted() root { return root{New(r.path), r.t} }

// A mailbox keeps its maildir when its addresses change, and nobody gets the maildir of another.
func TestFoldersStay(t *testing.T) {
	for name, story := range map[string]func(r root){
		"a new primary address": func(r root) {
			r.expect(person(1, "ada", "ada@x"), "ada@x")
			r.expect(person(1, "ada", "lovelace@x"), "ada@x")
		},
		"two swap addresses": func(r root) {
			r.expect(person(1, "ada", "a@x"), "a@x")
			r.expect(person(2, "bob", "b@x"), "b@x")
			r.expect(person(1, "ada", "b@x"), "a@x")
			r.expect(person(2, "bob", "a@x"), "b@x")
		},
		"somebody gets an address that another had": func(r root) {
			r.expect(person(1, "ada", "info@x"), "info@x")
			r.expect(person(1, "ada", "ada@x"), "info@x")
			r.expect(person(2, "bob", "info@x"), "info@x~2")
			r.expect(person(3, "eve", "info@x"), "info@x~3")
		},
		"somebody gets the address of a deleted one, whose mail is removed later": func(r root) {
			r.expect(person(1, "ada", "info@x"), "info@x")
			r.expect(person(2, "bob", "info@x"), "info@x~2")
			r.remove("info@x")
			r.expect(person(3, "eve", "info@x"), "info@x")
			r.expect(person(1, "ada", "info@x"), "info@x~3")
		},
		"a restored directory gives other GUIDs": func(r root) {
			r.expect(person(1, "ada", "ada@x"), "ada@x")
			r.expect(person(1, "ada", "new@x"), "ada@x")
			r.expect(person(9, "ada", "new@x"), "ada@x")
			r.expect(person(9, "", "new@x"), "ada@x")
		},
		"an administrator gave the folder the new name": func(r root) {
			r.expect(person(1, "ada", "ada@x"), "ada@x")
			if err := os.Rename(filepath.Join(r.path, "ada@x"), filepath.Join(r.path, "new@x")); err != nil {
				r.t.Fatal(err)
			}
			r.expect(person(1, "ada", "new@x"), "new@x")
			r.expect(person(2, "bob", "ada@x"), "ada@x")
		},
		"a folder that was brought along": func(r root) {
			if err := os.MkdirAll(filepath.Join(r.path, "ada@x"), 0o700); err != nil {
				r.t.Fatal(err)
			}
			r.expect(person(1, "ada", "ada@x"), "ada@x")
		},
		"odd addresses": func(r root) {
			r.expect(person(1, "ada", `"a b/c"@x`), "%22a%20b%2Fc%22@x")
			r.expect(person(1, "ada", "new@x"), "%22a%20b%2Fc%22@x")
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRoot(t)
			story(r)
			before := snapshot(r)
			if after := snapshot(r.restarted()); len(before) == 0 || after != before {
				t.Errorf("after a restart\n%s\nbefore\n%s", after, before)
			}
		})
	}
}

// snapshot says which folder each of some recipients would get.
func snapshot(r root) string {
	var b strings.Builder
	for n := range byte(10) {
		f, err := r.Find(person(n, "", "z@x"))
		if err != nil {
			r.t.Fatal(err)
		}
		b.WriteString(f + "\n")
	}
	return b.String()
}

// Folders of an earlier version belong to who had the address, also if that is somebody
// else's before the next mail comes.
func TestAdopt(t *testing.T) {
	r := newRoot(t)
	for _, f := range []string{"a@x", "b@x", "left@x", "alias@x"} {
		if err := os.MkdirAll(filepath.Join(r.path, f, "new"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	ada, bob := person(1, "ada", "a@x"), person(2, "bob", "b@x")
	people := map[string]Recipient{"a@x": ada, "b@x": bob, "alias@x": bob}
	whose := func(address string) (Recipient, bool) { p, ok := people[address]; return p, ok }
	if n, err := r.Adopt(whose); n != 2 || err != nil {
		t.Fatalf("%d, %v; want 2 adopted", n, err)
	}
	people["left@x"] = person(4, "late", "left@x")
	r = r.restarted()
	if n, err := r.Adopt(whose); n != 0 || err != nil {
		t.Errorf("%d, %v; want nothing adopted twice", n, err)
	}
	ada.Address, bob.Address = bob.Address, ada.Address
	r.expect(ada, "a@x")
	r.expect(bob, "b@x")
	r.expect(person(3, "eve", "a@x"), "a@x~2")
}

// A line that a crash cut off is no line, and does not spoil the next one.
func TestTornLine(t *testing.T) {
	r := newRoot(t)
	r.expect(person(1, "ada", "a@x"), "a@x")
	path := filepath.Join(r.path, fileName)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, append(text, text[:20]...), 0o600); err != nil {
		t.Fatal(err)
	}
	r = r.restarted()
	r.expect(person(2, "bob", "b@x"), "b@x")
	r = r.restarted()
	r.expect(person(1, "", "x@x"), "a@x")
	r.expect(person(2, "", "y@x"), "b@x")
}

// What is edited, or written by another server with the same folders, holds at once.
func TestEdited(t *testing.T) {
	r := newRoot(t)
	r.expect(person(1, "ada", "a@x"), "a@x")
	other := r.restarted()
	other.expect(person(2, "bob", "b@x"), "b@x")
	r.expect(person(2, "bob", "c@x"), "b@x")
	r.expect(person(3, "eve", "b@x"), "b@x~2")
}

// Where the folders cannot be looked at, mail waits and goes nowhere else.
func TestUnreadable(t *testing.T) {
	r := newRoot(t)
	r.expect(person(1, "ada", "a@x"), "a@x")
	if err := os.RemoveAll(r.path); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(r.path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if f, err := r.Take(person(1, "ada", "b@x")); err == nil {
		t.Errorf("took %q", f)
	}
}

func TestAddressLongerThanAFileName(t *testing.T) {
	r := newRoot(t)
	long := strings.Repeat("a", 250)
	for range 2 {
		r.expect(person(1, "one", long+"1@example.test"), long[:247])
		r.expect(person(2, "two", long+"2@example.test"), long[:247]+"~2")
	}
}
