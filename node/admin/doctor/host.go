package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail/cure"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

// Password is what a node found in a password file.
type Password struct {
	Object, File, User string
	// Err says why the file cannot be read.
	Err string
	// Fix is the reader's fix for Err, unless the file is missing.
	Fix string
	// Denied says that the node may not open the file.
	Denied, Empty bool
	// Doubt is what the file has that a password rarely has.
	Doubt string
}

// Passwords judges the password files of a node in a place. owner is the node's user.
func Passwords(at Place, files []Password, owner string) (found []Finding) {
	for _, p := range files {
		mounted := cure.Unreadable(at, ConnectorName(p.Object), p.File)
		f := Finding{Code: PasswordFile, Result: Fail, Object: p.Object,
			Cure:    fmt.Sprintf("Write the password of %s into the file as its only line, and give the file %s. No restart is needed.", p.User, cure.HostAccess),
			Paste:   fmt.Sprintf("(umask 077 && ${EDITOR:-vi} %s) && %s", shellWord(p.File), shareSecret(owner, p.File)),
			InImage: &Variant{Cure: "The file must hold the password of " + p.User + " as its only line. " + instruction(mounted.Steps), Paste: mounted.Command}}
		switch {
		case p.Fix != "":
			f.Text = "The password file cannot be read: " + sentence(p.Err)
			f.Cure, f.Paste = instruction(p.Fix), ""
			f.InImage = advise(f.Cure)
			if p.Denied {
				f.Paste = shareSecret(owner, p.File)
			}
		case p.Err != "":
			f.Text = "The password file cannot be read: " + sentence(p.Err)
			f.Cure += " If another host has the file, copy it to the same path on this host."
		case p.Empty:
			f.Text = fmt.Sprintf("The password file %s is empty.", p.File)
		case p.Doubt != "":
			f.Result = Warn
			f.Text = fmt.Sprintf("The password file %s has %s.", p.File, p.Doubt)
		default:
			continue
		}
		found = append(found, f)
	}
	return found
}

// shareSecret returns the command that gives a secret file the owner and the mode of the manual. A node that runs as
// another user may have been started without root, so there the owner stays.
func shareSecret(user, path string) string {
	if user == "postroad" {
		return fmt.Sprintf("chown root:postroad %s && chmod 640 %[1]s", shellWord(path))
	}
	return fmt.Sprintf(`chgrp "$(id -g %s)" %s && chmod 640 %[2]s`, shellWord(user), shellWord(path))
}

// CannotListen judges an address at which the node failed to listen. setting is where that
// address is configured.
func CannotListen(object, setting, address, reason string) Finding {
	f := Finding{Code: PortTaken, Result: Fail, Object: object, Text: fmt.Sprintf("The node cannot listen on %s: %s", address, sentence(lastClause(reason)))}
	switch {
	case phrase.PermissionDenied.In(reason):
		f.Cure = "Run the node with the capability CAP_NET_BIND_SERVICE, as the packaged service does, or change " + setting + "."
		f.InImage = advise("Start the container with `--sysctl net.ipv4.ip_unprivileged_port_start=0`, or change " + setting +
			" to a port above 1023 and publish that port.")
		f.InPod = advise("Let the pod set the sysctl net.ipv4.ip_unprivileged_port_start to 0, or change " + setting + " to a port above 1023.")
	case phrase.AddressInUse.In(reason):
		f.Cure = "Stop the program that has the port, or change " + setting + ". This command names the program:"
		f.Paste = "ss -ltnp " + shellWord("sport = :"+address[strings.LastIndex(address, ":")+1:])
		f.InImage = advise("Change " + setting + " to another port or address. If the container uses the machine's network, stop the program that has the port.")
	default:
		f.Cure = "Change " + setting + " to a free address of this host."
	}
	return f
}

// ConsoleCannotListen is only a warning, because mail does not depend on the web console.
func ConsoleCannotListen(node, address, reason string) Finding {
	f := CannotListen("console of "+node, "console.address in node.yaml", address, reason)
	f.Result = Warn
	f.Text = f.Text + " Mail flows, but the web console is off until the node restarts."
	return f
}

// lastClause returns the innermost reason of a wrapped error.
func lastClause(reason string) string {
	if i := strings.LastIndex(reason, ": "); i >= 0 {
		return reason[i+2:]
	}
	return reason
}

// CannotConnect judges a port of another node. Mail depends on the SMTP port at once, whereas link
// state can go round a closed port.
func CannotConnect(node, address string, smtp bool, reason string) Finding {
	result := Warn
	port := "link state"
	field := "gossipAddress"
	if smtp {
		result = Fail
		port = "SMTP"
		field = "smtpAddress"
	}
	host, _, _ := strings.Cut(address, ":") // DNS may have a wrong address for this name.
	f := Finding{Code: PortClosed, Result: result, Object: server(node), DependsOn: []string{host},
		Text: fmt.Sprintf("The %s port of %s, %s, cannot be reached: %s", port, node, address, sentence(lastClause(reason))),
		Cure: fmt.Sprintf("Open that port in the firewalls between the hosts, or correct %s of the Server.", field)}
	switch fault := phrase.FaultOf(reason); {
	case fault == phrase.FaultDNS:
		f.Cure = fmt.Sprintf("Add the name to DNS, or give the Server an %s with an IP address.", field)
	case fault == phrase.FaultRefused && smtp:
		f.Cure = "Bind a virtual server of that node to this address, correct smtpAddress of the Server, or open the port in the firewall."
		f.Paste = "postroadctl virtualserver list"
	}
	return f
}

// Unwritable judges a path that the node's user cannot write to. The cure repairs the folder
// around it, which is the data folder or a folder in it.
func Unwritable(data, folder, path, user, reason string) Finding {
	deep := "-R "
	if folder == data {
		deep = "" // maildirs and the pickup folder may hold files of other users
	}
	return Finding{Code: DataFolder, Result: Fail, Object: data,
		Text:    fmt.Sprintf("The user %s cannot write to %s: %s", user, path, sentence(lastClause(reason))),
		Cure:    "Check that the disk is mounted for writing, and give the files to the node's user.",
		Paste:   fmt.Sprintf("chown %[1]s%[2]s %[3]s && chmod %[1]su+rwX %[3]s", deep, shellWord(user), shellWord(folder)),
		InImage: advise(mountWritable), InPod: advise(podWritable)}
}

// MissingFolder judges a folder that the node needs and cannot make.
func MissingFolder(folder, user string) Finding {
	return Finding{Code: DataFolder, Result: Fail, Object: folder,
		Text: fmt.Sprintf("The folder does not exist, and the node cannot make it as the user %s.", user),
		Cure: "Mount its disk, or make the folder.", Paste: fmt.Sprintf("install -d -o %s -m 711 %s", shellWord(user), shellWord(folder)),
		InImage: advise(mountWritable), InPod: advise(podWritable)}
}

// NoGreeting is the finding for an SMTP port that accepts a connection and stays silent. That is no fault yet,
// because a virtual server may delay its greeting or wait for a proxy's header.
func NoGreeting(node, address string) Finding {
	return Finding{Code: PortClosed, Result: Skip, Undecided: true, Object: server(node),
		Text: fmt.Sprintf("The SMTP port of %s, %s, accepts a connection, but has not greeted in time.", node, address)}
}

// Resources judges back pressure. full says that the free space of the data folder is below minFree.
func Resources(data string, pressures []*nodev1.Pressure, full bool) (found []Finding) {
	for _, p := range pressures {
		f := Finding{Code: Overloaded, Result: Warn}
		effect := "slows mail down"
		if p.GetLevel() == "high" || full && p.GetResource() == "disk" {
			f.Result = Fail
			effect = "refuses mail"
		} else if p.GetLevel() != "medium" {
			continue
		}
		switch p.GetResource() {
		case "disk":
			f.Code = DiskFull
			f.Object = data
			f.Text = fmt.Sprintf("The disk has only %s free", syntax.RoundSize(int64(p.GetValue())))
			f.Cure = "Free some space or enlarge the disk. The limits are backPressure of the Server and minFree in node.yaml."
			f.Paste = "du -xh --max-depth=1 " + shellWord(data)
		case "inodes":
			f.Code = DiskFull
			f.Object = data
			f.Text = fmt.Sprintf("Only %.1f %% of the disk's inodes are free", p.GetValue())
			f.Cure = "Delete small files that are not needed, or enlarge the file system."
			f.Paste = "du -x --inodes --max-depth=1 " + shellWord(data)
		case "memory":
			f.Object = "memory"
			f.Text = fmt.Sprintf("The process uses %.0f %% of its memory", p.GetValue())
			f.Cure = "Give the node more memory, or lower its connection limits."
		default:
			f.Object = "queues"
			f.Text = "The spool holds " + syntax.Count(int64(p.GetValue()), "message")
			f.Cure = "Find out why the mail is queued, or raise backPressure of the Server."
			f.Paste, f.Remedy = "postroadctl queue list", remedy(ShowQueues)
		}
		if f.Code == DiskFull {
			f.InImage = advise(f.Cure, "The disk is that of the container's volume.")
		}
		f.Text += ", so the node " + effect + "."
		if f.Result == Fail {
			f.Text += " Clients get a temporary error and have to retry."
		}
		found = append(found, f)
	}
	return found
}

// Offset is how far a node's clock is ahead of the clock of the node that asked. The time on the
// network is unknown, so the true offset lies somewhere from Least to Most.
type Offset struct{ Least, Most time.Duration }

// OffsetOf compares the times at which a request was sent and answered with those that the other
// node put into its answer.
func OffsetOf(sent, began, ended, answered time.Time) Offset {
	return Offset{Least: ended.Sub(answered), Most: began.Sub(sent)}
}

// Vague reports whether the answer has taken so long that a wrong clock could hide behind the delay.
func (o Offset) Vague() bool { return o.Most-o.Least > 2*warnOfClock }

// beyond is how far one clock is certainly ahead of another, or behind it if negative.
func (o Offset) beyond(other Offset) time.Duration {
	return cmp.Or(max(o.Least-other.Most, 0), min(o.Most-other.Least, 0))
}

const (
	warnOfClock = 5 * time.Second
	failOfClock = 5 * time.Minute
)

// Clocks names the nodes whose clock differs from the one that most nodes agree with. asked, the
// node that measured the offsets, wins a tie.
func Clocks(asked string, offsets map[string]Offset) (found []Finding) {
	if len(offsets) < 2 {
		return []Finding{Skipped(ClockWrong, "There is no second node to compare the clock with.")}
	}
	nodes := slices.Sorted(maps.Keys(offsets))
	// A vague measurement agrees with every clock, so only precise ones can be the standard.
	precise := slices.DeleteFunc(slices.Clone(nodes), func(n string) bool { return offsets[n].Most-offsets[n].Least > time.Second })
	agreeing := func(with string) (n int) {
		for _, o := range offsets {
			if o.beyond(offsets[with]).Abs() < warnOfClock {
				n++
			}
		}
		return n
	}
	right := slices.MaxFunc(append([]string{asked}, precise...), func(a, b string) int { return cmp.Compare(agreeing(a), agreeing(b)) })
	others := "the clocks of most nodes"
	if 2*agreeing(right) <= len(nodes) {
		others = "the clock of " + right + ", and either may be the wrong one"
	}
	for _, name := range nodes {
		off := offsets[name].beyond(offsets[right])
		if off.Abs() < warnOfClock {
			if offsets[name].Vague() {
				found = append(found, Finding{Code: ClockWrong, Result: Skip, Undecided: true, Nodes: []string{name}, Object: server(name),
					Text: "The node has answered too slowly for its clock to be compared."})
			}
			continue
		}
		result := Warn
		way := "ahead of"
		if off.Abs() >= failOfClock {
			result = Fail
		}
		if off < 0 {
			way = "behind"
		}
		found = append(found, Finding{Code: ClockWrong, Result: result, Nodes: []string{name}, Object: server(name),
			Text: fmt.Sprintf("The clock is %v %s %s.", off.Abs().Round(time.Second), way, others),
			Cure: "Turn on time synchronisation on that host.", Paste: "timedatectl set-ntp true",
			InImage: advise("A container has the clock of the machine that runs it. Turn on time synchronisation on that machine.")})
	}
	return found
}

// BadConfig judges a configuration file with which the node does not start.
func BadConfig(path, user, reason string) Finding {
	f := Finding{Code: ConfigInvalid, Result: Fail, Object: path, Cure: "Correct the file. The reference page node-yaml.md lists its settings.",
		Text: "The node cannot start: " + sentence(strings.ReplaceAll(reason, "\n", "; "))}
	if phrase.PermissionDenied.In(reason) {
		f.Cure = "Let the node's user read the file and enter its folder."
		f.Paste = letRead(user, path)
		f.InImage = advise(f.Cure, mountReadable)
		f.InPod = advise("Delete the pod. The steward of its successor writes the file again.")
	}
	return f
}

// needsSSLCertGroup reports whether a file is in the folder that Debian opens only to the group ssl-cert.
func needsSSLCertGroup(path string) bool { return strings.HasPrefix(path, "/etc/ssl/private/") }

// letRead returns the command that lets a user read a file, without showing it to everybody.
func letRead(user, path string) string {
	if needsSSLCertGroup(path) { // a process gets its groups when it starts
		return fmt.Sprintf("groupadd -rf ssl-cert && chgrp ssl-cert /etc/ssl/private %s && chmod g+x /etc/ssl/private && chmod g+r %[1]s && "+
			"usermod -aG ssl-cert %s && systemctl restart postroad", shellWord(path), shellWord(user))
	}
	return fmt.Sprintf(`chgrp "$(id -g %s)" %s && chmod g+r %[2]s`, shellWord(user), shellWord(path))
}
