package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/textfile"
)

// notePrefix marks the comments that edit writes above the object, and replaces in each round.
// The user's own comments stay.
const notePrefix = "#>"

// draft is the temporary file that the user edits. Only its owner can read it, because the user
// may type a password.
type draft struct {
	path        string
	first, body []byte // the text without the notes: at the start, and as it was last saved
}

func newDraft(body []byte) (*draft, error) {
	f, err := os.CreateTemp("", "postroadctl-edit-*.yaml")
	if err != nil {
		return nil, fmt.Errorf("%w; set $TMPDIR to a folder that you can write to", err)
	}
	return &draft{f.Name(), body, body}, f.Close()
}

func (d *draft) remove() error { return os.Remove(d.path) }

// hasWork reports whether the file holds anything that the user has typed.
func (d *draft) hasWork() bool { return !bytes.Equal(d.body, d.first) }

// write stores the body below the given notes.
func (d *draft) write(notes string) error {
	var text bytes.Buffer
	for line := range strings.Lines(string(mail.Visible([]byte(notes)))) {
		fmt.Fprintln(&text, strings.TrimSpace(notePrefix+" "+line))
	}
	return os.WriteFile(d.path, append(text.Bytes(), d.body...), 0o600)
}

// edit opens the editor, and reports whether the user has saved a new text that is not empty.
func (d *draft) edit(cmd *cobra.Command, notes string) (changed bool, err error) {
	if err := d.write(notes); err != nil {
		return false, err
	}
	failed := runEditor(cmd, d.path)
	saved, err := os.ReadFile(d.path)
	if err != nil {
		return false, errors.Join(failed, err, d.write(""))
	}
	if text, err := io.ReadAll(textfile.NewReader(bytes.NewReader(saved))); err == nil {
		saved = text // otherwise decoding reports the encoding
	}
	for bytes.HasPrefix(saved, []byte(notePrefix)) {
		_, saved, _ = bytes.Cut(saved, []byte("\n"))
	}
	if len(bytes.TrimSpace(saved)) == 0 {
		return false, errors.Join(failed, d.write("")) // an earlier round may have held work
	}
	changed = !bytes.Equal(saved, d.body)
	d.body = saved
	return changed, failed
}

// shell starts the editor.
const shell = "/bin/sh"

// editorName returns the user's editor or the system's, and "" if there is none.
func editorName() string {
	if name := cmp.Or(os.Getenv("VISUAL"), os.Getenv("EDITOR")); name != "" {
		return name
	}
	for _, name := range []string{"editor", "vi"} { // "editor" is the choice of a Debian system
		if _, err := exec.LookPath(name); err == nil {
			return name
		}
	}
	return ""
}

// hasEditor is false in Postroad's image, which has neither an editor nor a shell.
func hasEditor() bool {
	_, err := os.Stat(shell)
	return err == nil && editorName() != ""
}

// runEditor lets the user edit a file. The shell splits the editor's name from its arguments, as
// in EDITOR="code --wait". The editor is never killed, because it may hold unsaved text.
func runEditor(cmd *cobra.Command, path string) error {
	name := editorName()
	editor := exec.Command(shell, "-c", name+` "$@"`, "sh", path)
	// The editor needs the terminal itself. Standard output is left to the answer, which may be piped.
	screen := cmd.ErrOrStderr()
	if v, ok := screen.(visible); ok {
		screen = v.Writer
	}
	editor.Stdin = cmd.InOrStdin()
	editor.Stdout = screen
	editor.Stderr = screen
	if err := editor.Run(); err != nil {
		return fmt.Errorf("nothing was applied, because the editor %q failed: %w; $VISUAL or $EDITOR names another", name, err)
	}
	return nil
}
