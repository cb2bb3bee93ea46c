package pickup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
)

// abandoned is how old half a message must be for its writer to have died.
const abandoned = time.Hour

// Waiting is what lies in the folder, refused files included. The node has accepted none
// of it.
type Waiting struct {
	Messages, Bytes int64
	Oldest          time.Time
	// Reason is why one of them stays there: the first by name, of those that could not be
	// taken. "": they are on their way.
	Reason string
}

// Waiting looks into the folder.
func (p *Pickup) Waiting() Waiting {
	var w Waiting
	counted := map[string]bool{}
	bad := filepath.Join(p.c.Dir, badFolder)
	err := filepath.WalkDir(p.c.Dir, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // taken meanwhile
		}
		if err == nil && d.IsDir() && d.Name() == "lost+found" { // of a volume, and for root alone
			return fs.SkipDir
		}
		if err != nil || path == p.c.Dir {
			return err
		}
		if d.IsDir() && strings.HasPrefix(path, bad) {
			return nil
		}
		info, err := d.Info()
		if err != nil {
			return nil
		}
		name := d.Name()
		refused := filepath.Dir(path) != p.c.Dir
		if refused && strings.HasSuffix(name, ".txt") {
			return nil
		}
		beingWritten := strings.HasPrefix(name, ".") && time.Since(info.ModTime()) < abandoned
		if beingWritten {
			return nil
		}
		w.Bytes += info.Size()
		if w.Oldest.IsZero() || info.ModTime().Before(w.Oldest) {
			w.Oldest = info.ModTime()
		}
		message := path
		if p.c.Pairs { // two files are one message
			message = strings.TrimSuffix(path, filepath.Ext(path))
		}
		if !counted[message] {
			counted[message] = true
			w.Messages++
		}
		if w.Reason == "" {
			if why := p.why(path, refused, info); why != "" {
				w.Reason = string(mail.Visible(fmt.Appendf(nil, "%s: %s", path, why)))
			}
		}
		if d.IsDir() { // another user's, perhaps
			return fs.SkipDir
		}
		return nil
	})
	if err != nil {
		w.Reason = err.Error()
	}
	return w
}

// why says what keeps a file; "": nothing that is known.
func (p *Pickup) why(path string, refused bool, info fs.FileInfo) string {
	name := filepath.Base(path)
	if refused {
		b, err := os.ReadFile(path + ".txt")
		if err != nil {
			return "" // the content of a pair
		}
		return withoutQuotes(strings.TrimSpace(string(b))) + "; correct it and move it to " + p.c.Dir + ", or delete it"
	}
	p.toldMu.Lock()
	told := p.told[name]
	p.toldMu.Unlock()
	switch {
	case told != "":
		return withoutQuotes(told)
	case strings.HasPrefix(name, "."):
		return "its writer died; delete it"
	case !info.Mode().IsRegular():
		return "it is no file; put a copy of what it stands for"
	case !endsIn(name, suffix) && !endsIn(name, p.trigger()) && time.Since(info.ModTime()) > time.Minute:
		return "a message is taken when its name ends in " + suffix
	}
	return ""
}

// quoted matches a text in Go's quotes. One that was cut off lasts to the end.
var quoted = lazyregexp.New(`"(?:[^"\\]|\\.)*"?`)

// withoutQuotes takes out of a reason what it quotes from a file, because viewers see the reason and can search it.
// The note beside a refused file keeps the whole text.
func withoutQuotes(reason string) string {
	return quoted().ReplaceAllLiteralString(reason, syntax.Hidden)
}
