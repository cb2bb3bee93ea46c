package setup

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
)

// findings are the facts from which a recovery is planned.
type findings struct {
	// server is the Server that this host is, or will be if it is fresh.
	server string
	fresh  bool
	// perimeter says that a fresh host replaces a server in the perimeter. It may get only that server's own files.
	perimeter bool
	// interrupted says that an earlier run began a new etcd on this host, and has not finished.
	interrupted bool
	// hasData says that this host's member has a database, and canStart that the command can start a new member.
	hasData, canStart bool
	// hasAuthority says that the host has the CA's key and a valid context that names it.
	hasAuthority bool
	caFolder     string
	// lostAdmins are the administrators with a valid context on a lost host.
	lostAdmins []string
	// hasACME says that the backup holds ACME keys of server.
	hasACME bool
	// restorable are the paths of the files of server that the backup has and this host lacks.
	restorable []string

	// running and lost are the other Servers. unsure are those of lost at whose address something listens.
	running, lost, unsure []string
	// hidden are those of lost that may still run, because a firewall may allow only paths through other silent hosts.
	hidden []string
	// unasked are those of running that only other nodes have heard.
	unasked []string
	// astray are the running nodes that have no contact with etcd.
	astray []string
	// seeMajority are the running nodes that reach a majority of the members.
	seeMajority []string

	voters []voter
	// majority says that etcd has confirmed a read, and empty that it then had no organisation.
	majority, empty bool
	// clusters has one text for each etcd that answers, with the addresses of its members.
	clusters []string
	// ahead is a surviving node that has changes which this host's member lacks. lagUnsure says that the
	// member is silent, so that the node was only compared with the backup.
	ahead     string
	lagUnsure bool

	issuer      string
	issuerWorks bool

	// newer says how a survivor's configuration differs from the backup; "" if the backup's is restored.
	newer string
	// weakened are the protections that the backup has and that configuration lacks.
	weakened []string
	// withdrawals are the holders and keys whose withdrawal the survivors know and the backup lacks.
	withdrawals []string
	// leftOut are those whose withdrawal only perimeter nodes know.
	leftOut []string
	// distrust says why the backup's author is no longer trusted.
	distrust string
}

// voter is a voting member of etcd, by the name of its host's Server if that is known.
type voter struct {
	name    string
	answers bool
}

type step int

// The steps are in the order in which they are taken.
const (
	restoreAuthority step = iota
	withdrawAdmins
	restoreFiles
	restoreACME
	moveIssuer
	foundEtcd
	shrinkEtcd
	restoreConfiguration
	redirectNodes
)

// others returns the members on other hosts that answer, or that do not.
func (f findings) others(answer bool) (names []string) {
	for _, v := range f.voters {
		if v.name != f.server && v.answers == answer {
			names = append(names, v.name)
		}
	}
	return names
}

// gone returns the lost Servers that no firewall can hide.
func (f findings) gone() []string {
	return slices.DeleteFunc(slices.Clone(f.lost), func(name string) bool { return slices.Contains(f.hidden, name) })
}

// etcdLives reports whether etcd has a majority, or will have once this host's member is started.
func (f findings) etcdLives() bool {
	present, absent := len(f.others(true)), len(f.others(false))
	if f.hasData {
		present++
	} else if f.isVoter(f.server) {
		absent++
	}
	return f.majority || present > absent
}

func (f findings) isVoter(name string) bool {
	return slices.ContainsFunc(f.voters, func(v voter) bool { return v.name == name })
}

// plan chooses the steps, or says why this host must not take any.
func (f findings) plan(force bool) (steps []step, err error) {
	lives := f.etcdLives()
	rebuild := !lives && !f.hasData || f.interrupted
	add := func(s step, needed bool) {
		if needed {
			steps = append(steps, s)
		}
	}
	switch {
	case f.fresh && slices.Contains(f.running, f.server):
		return nil, fmt.Errorf("the server %s still runs, so this host cannot take its place; run 'postroad recover' there, or choose another with --as", f.server)
	case f.fresh && lives:
		add(restoreFiles, len(f.restorable) > 0)
		add(restoreACME, f.hasACME)
		return steps, nil
	case f.perimeter:
		return nil, refusePerimeter(f.server)
	case rebuild && len(f.others(true)) > 0 && !f.hasData:
		return nil, fmt.Errorf("the member of etcd on %s has survived; run 'postroad recover' on that host", f.others(true)[0])
	case rebuild && !f.hasData && !f.canStart:
		return nil, errors.New("this host has to start a new member of etcd; stop the command that runs its services, and run this one with --foreground")
	}
	add(restoreAuthority, !f.hasAuthority || len(f.lostAdmins) > 0) // the withdrawal may end this host's context too
	add(withdrawAdmins, len(f.lostAdmins) > 0)
	add(restoreFiles, len(f.restorable) > 0)
	add(restoreACME, f.hasACME && (f.fresh || f.interrupted))
	add(moveIssuer, rebuild || !f.issuerWorks)
	add(foundEtcd, rebuild)
	add(shrinkEtcd, !rebuild && !lives)
	add(restoreConfiguration, rebuild || f.empty)
	add(redirectNodes, len(f.astray) > 0)
	if doubts := f.doubts(steps); len(doubts) > 0 && !force {
		return nil, fmt.Errorf("it is not safe to go on:\n- %s\nFix that and run the command again, or add --force if you are sure", strings.Join(doubts, "\n- "))
	}
	return steps, nil
}

func refusePerimeter(server string) error {
	return fmt.Errorf("%s is in the perimeter, where the certificate authority and etcd must not be; use a server inside", server)
}

// doubts are the signs that the steps would leave two etcds at work, lose changes, or restore a thief's backup.
func (f findings) doubts(steps []step) (doubts []string) {
	if f.distrust != "" && slices.Contains(steps, restoreConfiguration) {
		doubts = append(doubts, "The member that signed the backup was withdrawn since ("+f.distrust+"). Name another member's backup with --backup.")
	}
	if len(f.weakened) > 0 && slices.Contains(steps, restoreConfiguration) {
		doubts = append(doubts, "A survivor's copy of the configuration, which nobody has signed, lacks protections that the backup has: "+
			strings.Join(f.weakened, ", ")+". --backup-only restores the backup instead.")
	}
	if f.ahead != "" && !f.lagUnsure && slices.Contains(steps, shrinkEtcd) {
		doubts = append(doubts, fmt.Sprintf("The node %s has changes that this host's member lacks, and would refuse the directory. "+
			"If another member has survived, run 'postroad recover' on its host. Otherwise run 'postroadctl directory backup --kept FILE' on %[1]s, "+
			"go on with --force, and then run 'postroadctl directory restore FILE' on %[1]s too.", f.ahead))
	}
	if len(f.clusters) > 1 {
		doubts = append(doubts, "Separate etcd clusters answer, one at "+strings.Join(f.clusters, " and another at ")+
			". Stop postroad-etcd on the hosts whose cluster is empty or outdated.")
	}
	if f.etcdLives() {
		return doubts
	}
	if len(f.seeMajority) > 0 {
		doubts = append(doubts, fmt.Sprintf("etcd still works for %s, so the network is probably split.", strings.Join(f.seeMajority, ", ")))
	}
	for _, name := range f.others(false) {
		if slices.Contains(f.running, name) {
			doubts = append(doubts, fmt.Sprintf("The member on %s is silent, but its host runs. If its data still exists, start postroad-etcd there.", name))
		}
		if slices.Contains(f.hidden, name) {
			doubts = append(doubts, fmt.Sprintf("The member on %s may still run behind a firewall. If it does, run 'postroad recover' on that host.", name))
		}
	}
	for _, name := range f.unsure {
		doubts = append(doubts, fmt.Sprintf("%s accepts connections, but does not answer as a node of this backup's organisation.", name))
	}
	return doubts
}

// report says what was found.
func (f findings) report() string {
	var text strings.Builder
	line := func(topic, format string, args ...any) {
		fmt.Fprintf(&text, "\n%-17s"+format, append([]any{topic + ":"}, args...)...)
	}
	list := func(names []string) string {
		if len(names) == 0 {
			return "none"
		}
		return strings.Join(names, ", ")
	}
	if f.fresh {
		line("This host", "new, in the place of %s", f.server)
	} else {
		line("This host", "%s", f.server)
	}
	line("Also running", "%s", list(f.running))
	line("No answer from", "%s", list(f.lost))
	if len(f.hidden) > 0 {
		line("State unknown", "%s (no running node is a neighbour, so a firewall may block all paths)", list(f.hidden))
	}
	if len(f.unasked) > 0 {
		line("Not reached", "%s (running, but this host cannot read their changes or tell them where etcd is)", list(f.unasked))
	}
	switch {
	case f.empty:
		line("etcd", "runs, but has no configuration")
	case f.majority:
		line("etcd", "has a majority")
	case f.etcdLives():
		line("etcd", "has enough members, but takes no change now; start postroad-etcd on this host if it is stopped")
	case f.hasData || len(f.others(true)) > 0:
		line("etcd", "has no majority without %s", list(f.others(false)))
	default:
		line("etcd", "no member answers")
	}
	switch {
	case f.issuerWorks:
		line("Issuer", "%s", f.issuer)
	case slices.Contains(f.hidden, f.issuer):
		line("Issuer", "%s does not answer", f.issuer)
	default:
		line("Issuer", "%s is lost", f.issuer)
	}
	return text.String() + "\n"
}

// describe says what a step does.
func (f findings) describe(s step) string {
	kept := ""
	if len(f.withdrawals) > 0 {
		kept = fmt.Sprintf("\n  It keeps %s that the backup lacks: %s.", syntax.Count(len(f.withdrawals), "withdrawal"), strings.Join(f.withdrawals, ", "))
	}
	if len(f.leftOut) > 0 {
		kept += fmt.Sprintf("\n  It leaves out %s that only perimeter nodes know: %q. Withdraw those certificates again if you did withdraw them.",
			syntax.Count(len(f.leftOut), "withdrawal"), f.leftOut[:min(len(f.leftOut), 20)])
	}
	switch s {
	case restoreAuthority:
		return "Write the certificate authority to " + f.caFolder + ", and make an administrator's context."
	case withdrawAdmins:
		host := "a lost host"
		if len(f.hidden) > 0 {
			host = "a host that does not answer"
		}
		return "Withdraw all earlier certificates of the administrator " + strings.Join(f.lostAdmins, " and of ") +
			", whose context was on " + host + ". This cannot be undone."
	case restoreFiles:
		return "Restore these files of " + f.server + " from the backup:\n    " + strings.Join(f.restorable, "\n    ")
	case restoreACME:
		return "Put back the keys of the public certificates of " + f.server + "."
	case moveIssuer:
		return "Make " + f.server + " the issuer. All hosts then renew their certificates."
	case foundEtcd:
		return "Start a new etcd on this host. Do this only if the earlier members are gone for good."
	case shrinkEtcd:
		return "Make this host's member the only member of etcd. Do this only if the others are gone for good." + f.lag() + kept
	case restoreConfiguration:
		if f.newer != "" {
			return "Restore the configuration from " + f.newer + ". --backup-only restores the backup instead." + kept
		}
		return "Restore the configuration from the backup." + kept
	}
	return "Tell " + strings.Join(f.astray, ", ") + " where etcd is."
}

// lag warns of the changes that are lost if this host's member goes on alone.
func (f findings) lag() string {
	switch {
	case f.ahead == "":
		return ""
	case f.lagUnsure:
		return "\n  The member does not answer, and may lack changes that " + f.ahead + " has. To find out, start postroad-etcd and run this command again."
	}
	return "\n  The member lacks changes that " + f.ahead + " has. They are lost unless you restore that node's copy."
}
