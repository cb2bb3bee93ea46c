package hostusers

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"sigs.k8s.io/yaml"
)

// The usual places of the agent's files.
const (
	Socket     = "/run/postroad-local/lmtp"
	ConfigFile = "/etc/postroad/local.yaml"
)

// Config says where the mail of the host's users goes.
type Config struct {
	// Mailbox is a path in which %u is the user's name and a leading ~ is the home folder. It names a
	// maildir if it ends with a slash, and otherwise an mbox file. The default is /var/mail/%u.
	Mailbox string `json:"mailbox,omitempty"`
	// Command is a shell command that gets the mail of all users in place of Mailbox.
	Command string `json:"command,omitempty"`
	// Commands replace Command for single names. A name need not be that of a user.
	Commands map[string]string `json:"commands,omitempty"`
	// TagSeparator divides a name from its tag. The default is "+".
	TagSeparator string `json:"tagSeparator,omitempty"`
}

// ReadConfig gives the defaults if the file does not exist.
func ReadConfig(path string) (Config, error) {
	c := Config{Mailbox: "/var/mail/%u", TagSeparator: "+"}
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	} else if err != nil {
		return c, err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil {
		return c, err
	} else if info.Sys().(*syscall.Stat_t).Uid != 0 || info.Mode()&0o022 != 0 {
		return c, fmt.Errorf("%s names commands that run as any user, so only root may write it; run `chown root %[1]s; chmod go-w %[1]s`", path)
	}
	text, err := io.ReadAll(f)
	if err == nil {
		err = yaml.UnmarshalStrict(text, &c)
	}
	if err != nil {
		return c, fmt.Errorf("%s: %w", path, err)
	}
	if !strings.HasPrefix(c.Mailbox, "~/") && (!strings.HasPrefix(c.Mailbox, "/") || !strings.Contains(c.Mailbox, "%u")) {
		return c, fmt.Errorf("%s: mailbox is %q, must begin with ~/ or be an absolute path with %%u; write /var/mail/%%u or ~/Maildir/", path, c.Mailbox)
	}
	return c, nil
}
