package hostusers

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"sigs.k8s.io/yaml"

	"github.com/postroad/postroad/internal/secret"
)

// The usual places of the agent's files.
const (
	Socket     = "/run/postroad-local/lmtp"
	ConfigFile = "/etc/postroad/local.yaml"
)

// AppendTo begins a command that only names a maildir or an mbox file for the mail.
const AppendTo = ">>"

// DefaultMaxMessageSize is far above the size that virtual servers accept by default.
const DefaultMaxMessageSize = 256 << 20

// Config says where the mail of the host's users goes.
type Config struct {
	// Mailbox is a path in which %u is the user's name and a leading ~ is the home folder. It names a
	// maildir if it ends with a slash, and otherwise an mbox file. The default is /var/mail/%u.
	Mailbox string `json:"mailbox,omitempty"`
	// Command is a shell command that gets the mail of all users in place of Mailbox.
	Command string `json:"command,omitempty"`
	// Commands replace Command for single users.
	Commands map[string]string `json:"commands,omitempty"`
	// Aliases are the commands of names that need not be users. They run as nobody. They are kept apart from
	// Commands, or a user's own command would get nobody's rights whenever the user cannot be found.
	Aliases map[string]string `json:"aliases,omitempty"`
	// AliasUsers replace nobody for single Aliases. They are written like the User of a [Transport].
	AliasUsers map[string]string `json:"aliasUsers,omitempty"`
	// Transports have a socket each, which [TransportSocket] names.
	Transports map[string]Transport `json:"transports,omitempty"`
	// MaxMessageSize bounds the temporary file of a session, in bytes. The default is [DefaultMaxMessageSize].
	MaxMessageSize int64 `json:"maxMessageSize,omitempty"`
	// TagSeparators are the characters besides "+" that divide a name from its tag.
	TagSeparators string `json:"tagSeparators,omitempty"`
}

// ReadConfig gives the defaults if the file does not exist.
func ReadConfig(path string) (Config, error) {
	c := Config{Mailbox: "/var/mail/%u"}
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	} else if err != nil {
		return c, err
	}
	defer f.Close()
	for _, name := range []string{filepath.Dir(path), path} {
		if info, err := os.Stat(name); err != nil {
			return c, err
		} else if info.Sys().(*syscall.Stat_t).Uid != 0 || info.Mode()&0o022 != 0 {
			return c, fmt.Errorf("%s names commands that run as any user, so only root may write %s; run `chown root %[2]s; chmod go-w %[2]s`", path, name)
		}
	}
	text, err := io.ReadAll(f)
	if err != nil {
		return c, fmt.Errorf("%s: %w", path, err)
	}
	if err := yaml.UnmarshalStrict(text, &c); err != nil { // a command may have a password
		return c, fmt.Errorf("%s: %w", path, secret.FromYAML(err, text))
	}
	if !strings.HasPrefix(c.Mailbox, "~/") && (!strings.HasPrefix(c.Mailbox, "/") || !strings.Contains(c.Mailbox, "%u")) {
		return c, fmt.Errorf("%s: mailbox is %q, must begin with ~/ or be an absolute path with %%u; write /var/mail/%%u or ~/Maildir/", path, c.Mailbox)
	}
	if c.MaxMessageSize < 0 {
		return c, fmt.Errorf("%s: maxMessageSize is %d, must be a number of bytes; remove it for the default", path, c.MaxMessageSize)
	}
	for _, name := range slices.Sorted(maps.Keys(c.Transports)) {
		if err := c.Transports[name].check(name); err != nil {
			return c, fmt.Errorf("%s: transport %q: %w", path, name, err)
		}
	}
	return c, nil
}
