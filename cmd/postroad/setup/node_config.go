package setup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/internal/secret"
	"github.com/postroad/postroad/node"
	"github.com/postroad/postroad/store/textfile"
)

// runningFile holds the last good settings of a node in a container. Nobody can repair node.yaml in a
// container that restarts in a loop, so the node falls back on this copy.
const runningFile = "node.running.yaml"

// RunningNodeConfig returns the file in a folder that has the settings of the running node.
func RunningNodeConfig(folder string) string {
	if path := filepath.Join(folder, runningFile); container.Inside() && exists(path) {
		return path
	}
	return filepath.Join(folder, "node.yaml")
}

// prepareNodeConfig returns the file with which the node is to start.
func (h *Host) prepareNodeConfig() string {
	if !h.inImage {
		return h.etc("node.yaml")
	}
	// docker cp keeps the mode and gives the copy to root. Neither file holds a secret.
	_, _ = os.Chmod(h.etc("node.yaml"), 0o644), os.Chmod(h.etc("etcd.env"), 0o644)
	own, err := readText(h.etc("node.yaml"))
	if err == nil {
		err = h.runWith(own, h.given("node.yaml"))
	}
	h.noteUnapplied("node.yaml", err, "Correct the file, let all users read it (chmod 644), and restart the container.")
	if err != nil && !exists(h.etc(runningFile)) {
		if p, _ := h.readProgress(); own == nil && p.Init != nil {
			own = h.nodeConfig(p.Organization, p.Server, []string{"https://" + p.Init.At(portEtcd)})
		}
		if h.runWith(own, "") != nil {
			return h.etc("node.yaml") // the node says what is wrong with it
		}
	}
	return h.etc(runningFile)
}

// mountedEtcdFlags returns the further flags of an etcd.env that is mounted into a container with one volume.
func (h *Host) mountedEtcdFlags() []string {
	path := h.given("etcd.env")
	if path == h.etc("etcd.env") || !exists(path) {
		return nil
	}
	flags, err := readEtcdFlags(path)
	h.noteUnapplied(path, err, "Correct the file, and restart the container.")
	return flags
}

func readText(path string) ([]byte, error) {
	text, err := readMounted(path)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(textfile.NewReader(bytes.NewReader(text)))
}

// runWith stores settings for the node if they are valid. The fields of a mounted file replace the host's own.
func (h *Host) runWith(text []byte, mounted string) error {
	if mounted != h.etc("node.yaml") && exists(mounted) {
		more, err := readText(mounted)
		if err != nil {
			return err
		}
		var fields, changes map[string]any
		if err := yaml.Unmarshal(text, &fields); err != nil {
			return fmt.Errorf("%s: %w", h.etc("node.yaml"), secret.FromYAML(err, text))
		}
		if err := yaml.UnmarshalStrict(more, &changes); err != nil {
			return fmt.Errorf("%s: %w", mounted, secret.FromYAML(err, more))
		}
		merged := maps.Collect(maps.All(fields))
		maps.Copy(merged, changes)
		text, _ = yaml.Marshal(merged) // it has come from YAML
	}
	const next = "node.next.yaml"
	defer os.Remove(h.etc(next))
	if err := h.write(next, text); err != nil {
		return err
	}
	if _, err := node.LoadConfig(h.etc(next)); err != nil {
		return errors.New(strings.ReplaceAll(err.Error(), h.etc(next), "node.yaml"))
	}
	return h.write(runningFile, text)
}
