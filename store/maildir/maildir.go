package maildir

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/postroad/postroad/store/safefile"
)

// fileName is that of the file which says whose the folders are.
const fileName = ".mailboxes"

// maxName is the longest name that file systems take, in octets.
const maxName = 255

// Recipient is the owner of a mailbox. The GUID decides; the name does where a recipient was
// deleted and written again, or all of the directory was restored, which gives other GUIDs.
type Recipient struct {
	GUID    [16]byte
	Name    string // "": not known
	Address string // the primary one, as directory.AddressKey writes it
}

// Root is a folder with maildirs. Its methods may be called from many goroutines.
type Root struct {
	path string

	mu     sync.Mutex
	read   stamp
	torn   bool // the last line has no end
	folder map[[16]byte]string
	owner  map[string]Recipient // by folder
	named  map[string]string    // folder by the name of its owner
}

// stamp tells one state of the file from another: people may edit it, and servers that share
// the folders both write.
type stamp struct {
	size int64
	at   time.Time
}

// New opens nothing.
func New(path string) *Root { return &Root{path: path} }

// Find gives the name of a recipient's folder, or the one that it would get.
func (r *Root) Find(who Recipient) (string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	name, _, err := r.find(who)
	return name, err
}

// Take is Find, and makes the folder the recipient's.
func (r *Root) Take(who Recipient) (string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	name, his, err := r.find(who)
	if err != nil {
		return name, err
	}
	noted := his && (who.Name == "" || who.Name == r.owner[name].Name)
	if noted {
		return name, nil
	}
	return name, r.note(name, who)
}

// Adopt gives the folders that are there to those who have their addresses now, if nobody
// has written down yet whose they are: an earlier version went by the address alone.
func (r *Root) Adopt(whose func(address string) (Recipient, bool)) (adopted int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.load(); err != nil || r.read != (stamp{}) {
		return 0, err
	}
	list, err := os.ReadDir(r.path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	var lines []byte
	for _, d := range list {
		address, err := url.PathUnescape(d.Name())
		if err != nil || !d.IsDir() {
			continue
		}
		if who, ok := whose(address); ok && who.Address == address {
			lines = append(lines, line(d.Name(), who)...)
			adopted++
		}
	}
	if adopted == 0 {
		return 0, nil
	}
	return adopted, r.write(lines)
}

// find also says whether the folder is the recipient's already.
func (r *Root) find(who Recipient) (name string, his bool, err error) {
	if err := r.load(); err != nil {
		return "", false, err
	}
	if f, ok := r.folder[who.GUID]; ok {
		if there, err := r.exists(f); there || err != nil {
			return f, true, err
		}
	}
	if f, ok := r.named[who.Name]; ok && who.Name != "" {
		if there, err := r.exists(f); there || err != nil {
			return f, false, err
		}
	}
	// What somebody else has is not touched; only a folder that is gone is free again.
	first := url.PathEscape(who.Address)
	if len(first) > maxName {
		first = first[:maxName-len("~1000000")]
	}
	for name, n := first, 2; ; name, n = first+"~"+strconv.Itoa(n), n+1 {
		owner, taken := r.owner[name]
		if !taken || owner.GUID == who.GUID {
			return name, taken, nil
		}
		if there, err := r.exists(name); !there {
			return name, false, err
		}
	}
}

func (r *Root) exists(folder string) (bool, error) {
	_, err := os.Stat(filepath.Join(r.path, folder))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// load reads the file if it is not as it was last time.
func (r *Root) load() error {
	now, err := r.look()
	if err != nil || now == r.read && r.folder != nil {
		return err
	}
	r.folder = map[[16]byte]string{}
	r.owner = map[string]Recipient{}
	r.named = map[string]string{}
	r.read, r.torn = now, false
	text, err := os.ReadFile(filepath.Join(r.path, fileName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.folder = nil
		return err
	}
	r.torn = len(text) > 0 && text[len(text)-1] != '\n'
	for l := range bytes.Lines(text) {
		r.enter(string(bytes.TrimSpace(l)))
	}
	return nil
}

func (r *Root) look() (stamp, error) {
	info, err := os.Stat(filepath.Join(r.path, fileName))
	if errors.Is(err, fs.ErrNotExist) {
		return stamp{}, nil
	} else if err != nil {
		return stamp{}, err
	}
	return stamp{info.Size(), info.ModTime()}, nil
}

// enter takes over a line; one that is none, as a crash may leave it, says nothing.
func (r *Root) enter(line string) {
	fields := strings.Fields(line)
	if len(fields) != 3 {
		return
	}
	guid, err := hex.DecodeString(fields[0])
	folder := fields[1]
	name := strings.TrimPrefix(fields[2], noName)
	if err != nil || len(guid) != 16 || !filepath.IsLocal(folder) {
		return
	}
	who := Recipient{GUID: [16]byte(guid), Name: name}
	if before, ok := r.owner[folder]; ok && r.folder[before.GUID] == folder {
		delete(r.folder, before.GUID)
		if r.named[before.Name] == folder {
			delete(r.named, before.Name)
		}
	}
	if before, ok := r.folder[who.GUID]; ok && before != folder {
		delete(r.owner, before)
	}
	r.folder[who.GUID] = folder
	r.owner[folder] = who
	if name != "" {
		r.named[name] = folder
	}
}

// noName stands for a name that is not known; those of recipients begin with a letter or digit.
const noName = "-"

func line(folder string, who Recipient) string {
	return fmt.Sprintf("%x %s %s\n", who.GUID, folder, cmp.Or(who.Name, noName))
}

func (r *Root) note(folder string, who Recipient) error { return r.write([]byte(line(folder, who))) }

// write appends lines durably: a mailbox that is forgotten would lose its folder to the next
// who gets its address.
func (r *Root) write(lines []byte) error {
	if r.torn {
		lines = append([]byte("\n"), lines...)
	}
	if err := os.MkdirAll(r.path, 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(r.path, fileName), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(lines)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		r.folder = nil // read it again
		return err
	}
	if r.read == (stamp{}) {
		if err := safefile.SyncFolder(r.path); err != nil {
			return err
		}
	}
	r.torn = false
	for l := range strings.Lines(string(lines)) {
		r.enter(strings.TrimSpace(l))
	}
	r.read, err = r.look()
	return err
}
