package setup

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/postroad/postroad/node"
	"github.com/postroad/postroad/node/authority/member"
)

// checkRemains looks at a host that was set up before and may have lost files since, as after a purge
// of the package. It refuses at once if starting the services cannot help, however often that is tried.
func (h *Host) checkRemains(p progress) error {
	flags, _ := h.etcdFlags() // a host without a member has none, and the member reports a damaged file
	if h.lacksNodeConfig() {
		if err := h.rewriteNodeConfig(p, flags); err != nil {
			return err
		}
	}
	c, err := node.LoadConfig(h.prepareNodeConfig())
	if err != nil {
		return fmt.Errorf("%w\nCorrect that file, or move it away and run the command again", err)
	}
	// Without data, only these two files can lead to other members of etcd.
	alone := flags != nil && !slices.Contains(flags, "--join") && len(c.Etcd.Endpoints) == 1
	if p.Init != nil && alone && !member.HasData(h.etcdData()) && vacant(filepath.Join(c.Data, "catalog")) {
		return fmt.Errorf("this host was set up before, but %s and %s have lost their data. If they are volumes, mount them. "+
			"Otherwise 'postroad recover' restores the organisation from a backup; %s also shows how to replace "+
			"one of several hosts. %s", c.Data, h.etcdData(), h.manual("backup.md"), h.anew())
	}
	return nil
}

// rewriteNodeConfig points the node at the host's own member of etcd. Such a host cannot count on a new
// token, because etcd may have no majority without it.
func (h *Host) rewriteNodeConfig(p progress, etcdFlags []string) error {
	i := slices.Index(etcdFlags, "--client")
	if i < 0 || i+1 == len(etcdFlags) {
		return fmt.Errorf("%s is missing or is the package's template. Restore it from a backup, or run "+
			"'postroadctl node add %s' on another host and the line that it prints here; the mail is kept. %s", h.etc("node.yaml"), p.Server, h.anew())
	}
	if err := h.writeNodeConfig(p.Organization, p.Server, []string{"https://" + etcdFlags[i+1]}); err != nil {
		return err
	}
	h.say("%s was lost, and is written again. Repeat any changes that you had made to it.", h.etc("node.yaml"))
	return nil
}
