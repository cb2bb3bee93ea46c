package setup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node"
	"github.com/postroad/postroad/node/authority/member"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/etcd"
)

// obstacleLasts is how long a member must be away before a join gives up. A restart takes less.
const obstacleLasts = 15 * time.Second

// forwardedTimeout lets a command's first request try blocked ports and dead neighbours, and wait for each hop's handshake.
const forwardedTimeout = 15 * time.Second

// openEtcd connects to etcd as the node of this host does.
func (j *joiner) openEtcd(ctx context.Context) (*etcd.Directory, error) {
	c, err := node.LoadConfig(j.etc("node.yaml"))
	if err != nil {
		return nil, err
	}
	id, err := j.nodeIdentity()
	if err != nil {
		return nil, err
	}
	to := etcd.Config{Endpoints: etcd.KnownEndpoints(j.data(), c.Etcd.Endpoints), TLS: id.EtcdTLS(), Organization: j.progress.Organization, Dial: j.dial}
	if !exists(j.etc("etcd.env")) { // Members must reach each other directly, and forwarding would hide that they do not.
		to.Dial, to.RequestTimeout = c.EtcdDialer(ctx, id, j.dial), forwardedTimeout
	}
	return etcd.Open(ctx, to)
}

// checkEtcd ends a join early if the other members of etcd keep it from succeeding.
func (j *joiner) checkEtcd(ctx context.Context) error {
	d, err := j.openEtcd(ctx)
	if err != nil {
		return err
	}
	defer d.Close()
	// A question that is under way is not cut short, because a slow line may need longer for it.
	began := time.Now()
	mayPass := func(error) bool { return time.Since(began) < obstacleLasts }
	err = pace.Retry(ctx, 250*time.Millisecond, mayPass, func(ctx context.Context) error {
		return obstacle(d.Members(ctx), j.progress.Server, exists(j.etc("etcd.env")))
	})
	if err != nil {
		return fmt.Errorf("%w%s", err, j.withoutMemberAdvice())
	}
	return nil
}

// withoutMemberAdvice is empty once the member has data, because etcd may then need its vote.
func (j *joiner) withoutMemberAdvice() string {
	if !exists(j.etc("etcd.env")) || member.HasData(j.etcdData()) {
		return ""
	}
	stop := "run 'systemctl disable --now " + etcdService + "' and "
	if j.Foreground {
		stop = ""
	}
	return fmt.Sprintf("\nMembers of etcd must reach each other directly. If a firewall forbids that, join without a member: %sdelete %s.",
		stop, j.etc("etcd.env"))
}

// obstacle says why a server cannot join. A node needs one member that answers. A new member needs
// all others, because etcd refuses to grow while one of them is away.
func obstacle(members []*directoryv1.Member, server string, withMember bool) error {
	if votes(members, server) {
		return nil
	}
	answers := slices.ContainsFunc(members, func(m *directoryv1.Member) bool { return m.GetRole() != "" })
	var away []*directoryv1.Member
	for _, m := range members {
		unstarted := m.GetId() != "" && m.GetName() == "" // such as this host's own learner
		if m.GetRole() == "" && m.GetName() != server && !unstarted {
			away = append(away, m)
		}
	}
	if len(away) == 0 || answers && !withMember {
		return nil
	}
	lines := []string{"this host reaches no member of etcd, so its node cannot read the configuration:"}
	if answers {
		lines = []string{"this host's member cannot join etcd, which accepts a new member only while all others answer:"}
	}
	for _, m := range away {
		lines = append(lines, fmt.Sprintf("  The member %s does not answer: %s.", strings.TrimSpace(m.GetName()+" at "+m.GetAddress()), m.GetError()),
			"  "+cureFor(m))
	}
	if !withMember {
		lines = append(lines, "If a firewall blocks etcd, a neighbour can forward the connection: "+
			"run 'postroadctl patch Organization forwarding=true', and join with a new token.")
	}
	return errors.New(strings.Join(lines, "\n"))
}

func cureFor(m *directoryv1.Member) string {
	if phrase.FaultOf(m.GetError()) == phrase.FaultDNS {
		return "Its name must resolve on this host. If its host was renamed, 'postroadctl doctor' says what is left; then join with a new token."
	}
	cure := "Start it with 'systemctl start postroad-etcd' on its host, or open its ports " + portEtcd + " and " + portEtcdPeers + "."
	if m.GetName() != "" {
		cure += fmt.Sprintf(" If that host is gone for good, run 'postroadctl directory remove-member %s'.", m.GetName())
	}
	return cure
}

// votes reports whether the member of a server answers and has its vote.
func votes(members []*directoryv1.Member, server string) bool {
	return slices.ContainsFunc(members, func(m *directoryv1.Member) bool {
		return m.GetName() == server && m.GetRole() != "" && m.GetRole() != "learner"
	})
}

// joinAt tells a member without data where etcd runs, because the node of its host may not know that.
func (j *joiner) joinAt(endpoints []string) error {
	flags, err := j.etcdFlags()
	if err != nil || exists(filepath.Join(j.etcdData(), "member")) {
		return err
	}
	if i := slices.Index(flags, "--join"); i >= 0 {
		flags = slices.Delete(flags, i, min(i+2, len(flags)))
	}
	return j.write("etcd.env", etcdEnvironment(append(flags, "--join", strings.Join(endpoints, ","))))
}
