package setup

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node"
	"github.com/postroad/postroad/store/safefile"
)

const progressFile = container.SetupFile

// progress is what a run was asked for, and how far it has got.
type progress struct {
	// Organization and Server say who the host is. They are empty until a token has been accepted.
	Organization string `json:"organization,omitempty"`
	Server       string `json:"server,omitempty"`
	// Init is set on the first host.
	Init *Answers `json:"init,omitempty"`
	// Pending are the answers of a change that etcd may or may not have made.
	Pending *Answers `json:"pending,omitempty"`
	// First are the answers before `postroad reconfigure` first changed them. A supervisor goes on starting init with their flags.
	First *Answers `json:"first,omitempty"`
	// RemovedChannelTo is the address of the mail channel that the flags last removed, and that an undo may bring back.
	RemovedChannelTo string `json:"removedChannelTo,omitempty"`
	// File is the organisation file that the first host follows, or NoFile.
	File string `json:"file,omitempty"`
	// Token is a hash, by which a later run recognises the token that was used.
	Token string `json:"token,omitempty"`
	// Recovering is set while `postroad recover` builds a new etcd here, and Address is its --address.
	Recovering bool   `json:"recovering,omitempty"`
	Address    string `json:"address,omitempty"`
	// OwnName is the host name of a container in which `postroad recover` has built a new etcd. It need not resolve there.
	OwnName string `json:"ownName,omitempty"`
	// Done keeps later runs from making anything again, such as a CA whose key was moved off the host,
	// or a first configuration in an etcd that has lost its data.
	Done bool `json:"done"`
}

// replacedByRecovery reports whether `postroad recover` has set the host up, and no other command has since.
func (p progress) replacedByRecovery() bool {
	return p.Done && !p.Recovering && p.Init == nil && p.Token == ""
}

// Made reports whether `postroad init` or `postroad join` has written the files in a folder.
func Made(folder string) bool { return exists(filepath.Join(folder, progressFile)) }

// Founding says whether `postroad init` is still setting up the host whose files are in a folder.
func Founding(folder string) bool {
	var p progress
	text, _ := os.ReadFile(filepath.Join(folder, progressFile)) // a host without that file was set up by hand
	return json.Unmarshal(text, &p) == nil && p.Init != nil && !p.Done
}

// readProgress gives the zero value for a host that is not set up, and refuses one that was set up by hand.
func (h *Host) readProgress() (p progress, err error) {
	text, err := os.ReadFile(h.etc(progressFile))
	if errors.Is(err, fs.ErrNotExist) {
		if found := h.traces(); len(found) > 0 {
			refusal := "this host already has a node's files, and nothing is overwritten: " + strings.Join(found, ", ")
			if h.mayHoldMail() {
				return p, fmt.Errorf("%s. %s", refusal, h.anew())
			}
			return p, fmt.Errorf("%s; if you no longer need them, move them away and run the command again", refusal)
		}
		return p, nil
	}
	if err != nil {
		return p, fmt.Errorf("%w; run this command as root", err)
	}
	if err := json.Unmarshal(text, &p); err != nil {
		return p, fmt.Errorf("%s is damaged; restore it from a backup. %s", h.etc(progressFile), h.anew())
	}
	return p, nil
}

func (h *Host) writeProgress(p progress) error {
	text, err := json.MarshalIndent(p, "", "  ")
	if err != nil {
		return err
	}
	return safefile.Write(h.etc(progressFile), append(text, '\n'), 0o600)
}

// traces lists the files of an earlier installation.
func (h *Host) traces() (found []string) {
	if !h.lacksNodeConfig() {
		found = append(found, h.etc("node.yaml"))
	}
	for _, path := range []string{
		h.etc("ca"), h.etc("ca.crt"), h.etc("node.crt"), h.etc("node.key"), h.etc("etcd.crt"), h.etc("etcd.key"), h.etc("etcd.env"),
		h.etc(organizationFile), h.etc(passwordFile),
		filepath.Join(h.data(), "catalog"), filepath.Join(h.data(), "trust"), filepath.Join(h.etcdData(), "member"), filepath.Join(h.etcdData(), "trust"),
	} {
		if !vacant(path) {
			found = append(found, path)
		}
	}
	return found
}

// templateSum is the SHA-256 of the node.yaml that the Debian package installs.
const templateSum = "09ddff830a8e4123a043787cdcb59ef9b78108512c3ab9aa47a7aaf2bc63f40d"

// lacksNodeConfig reports whether node.yaml is missing, or is still the package's template.
func (h *Host) lacksNodeConfig() bool {
	text, err := os.ReadFile(h.etc("node.yaml"))
	sum := sha256.Sum256(text)
	return errors.Is(err, fs.ErrNotExist) || hex.EncodeToString(sum[:]) == templateSum
}

func (h *Host) unfinishedRecovery() error {
	return fmt.Errorf("'postroad recover' has not finished on this host; run it again. %s", h.anew())
}

// anew is the cure for a host that was set up for something else. A mistake in the command brings the same refusals,
// so a host that may hold mail is sent to the manual, which says how to rescue that mail.
func (h *Host) anew() string {
	switch {
	case !h.mayHoldMail():
		return fmt.Sprintf("To start again, stop the services and move away everything in the folders %s, %s (which holds the mail) and %s",
			h.etc(), h.data(), h.etcdData())
	case h.inImage:
		return "Keep this container's volumes, because they may hold mail. To give this installation up, use a new volume, " +
			"and see \"Rescue queued mail from a disk\" in the manual's page backup.md"
	}
	return "Keep this host's files, because they may hold mail. To give this installation up, see \"Start over\" in the manual's page install.md"
}

// mayHoldMail reports whether a node may have accepted mail here. The node starts before a setup ends, so an unfinished
// one can have mail. A finished one counts even with an empty data folder, whose volume may only be unmounted.
func (h *Host) mayHoldMail() bool {
	var p progress
	text, _ := os.ReadFile(h.etc(progressFile)) // without that file, the folders decide
	if json.Unmarshal(text, &p) == nil && p.Done {
		return true
	}
	folders := []string{h.data()}
	if c, err := node.LoadConfig(h.etc("node.yaml")); err == nil {
		folders = append(folders, h.root+c.Data)
	}
	return slices.ContainsFunc(folders, func(data string) bool {
		return !vacant(filepath.Join(data, "spool")) || !vacant(filepath.Join(data, "maildir"))
	})
}
