//go:build integration

package year

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
	"github.com/postroad/postroad/test/standin"
)

// fault is something that stays broken until the step "mend".
type fault struct {
	// hits are the servers and services that cannot be relied on meanwhile.
	hits []string
	// causes are the true findings. Each is a code, and a word that the finding must have.
	causes []string
	// hidden says that doctor need not find the fault, and planned that no notice is awaited.
	hidden, planned bool
	// off says that a host is switched off, and unaided that the repair alone must be enough behind firewalls.
	off, unaided bool
	// lossy are the connectors whose WAN link loses many packets.
	lossy []string
	// degrades is a connector that link state must call degraded or down.
	degrades string
	// repair does the part of the cure that is no command, such as mending a cable. It may be nil.
	repair work
}

func (m *model) add(f *fault) { m.faults = append(m.faults, f) }

func (m *model) mayBreak() bool { return len(m.faults) < 2 }

// whole returns what fails together with a host.
func (m *model) whole(host string) []string {
	return append([]string{host}, when(slices.Contains(m.members, host), "etcd")...)
}

func (m *model) victims() []string { return when(m.mayBreak(), m.dispensable()...) }

// hasKeeper reports whether another host keeps second copies for a host.
func (m *model) hasKeeper(host string) bool { return len(m.at(siteOf(host))) > 1 }

// services returns the processes that can fail, each as "HOST UNIT".
func (m *model) services() []string {
	return slices.Concat(pairs(m.victims(), "postroad"), pairs(without(m.victims(), without(m.servers, m.members...)...), "postroad-etcd"))
}

// strangeStatus is a refusal that Postroad cannot know.
const strangeStatus = "5.7.987"

var lineCauses = []string{"network-partition", "port-closed", "link-down", "node-not-reached", "etcd-members-apart"}

// accidents are what happens to administrators.
var accidents = []action{
	{name: "mend", weight: 30, alone: true, mixed: true,
		choices: func(m *model) []string { return when(!m.calm(), "") },
		begin: func(m *model, _ ...string) work {
			faults, sound := m.faults, m.sound()
			m.faults = nil
			return func(w *world) {
				w.asked = pick(w.random(), inside(sound))
				if w.firewalls && !slices.ContainsFunc(faults, func(f *fault) bool { return !f.unaided }) {
					w.checkCatchUp(w.servers, func() { together(w.t, faults, func(f *fault) { f.repair(w) }) })
					return
				}
				w.mend(faults)
			}
		}},
	{name: "kill", weight: 5, mixed: true, amid: true, choices: (*model).services, // systemd starts the process again
		begin: func(m *model, args ...string) work {
			m.busy = append(m.busy, m.whole(args[0])...)
			return func(w *world) {
				defer w.record.disturb()()
				w.hosts[args[0]].pipe("", "systemctl kill -s KILL "+args[1])
			}
		}},
	{name: "stop", weight: 3, mixed: true, choices: (*model).services,
		begin: func(m *model, args ...string) work {
			code := map[string]string{"postroad": "node-silent", "postroad-etcd": "etcd-member-down"}[args[1]]
			m.add(&fault{hits: m.whole(args[0]), causes: []string{code + " " + args[0]}})
			return func(w *world) {
				defer w.record.disturb()()
				w.hosts[args[0]].run("systemctl kill -s KILL %s; systemctl stop %[1]s", args[1])
			}
		}},
	{name: "power-off", weight: 1, amid: true, choices: (*model).victims,
		begin: func(m *model, args ...string) work {
			m.add(&fault{hits: m.whole(args[0]), causes: []string{"network-partition " + args[0]}, off: true, unaided: true,
				repair: func(w *world) { w.powerOn(w.hosts[args[0]]) }})
			return func(w *world) { w.powerOff(w.hosts[args[0]]) }
		}},
	{name: "reboot", weight: 4, firewalls: only, amid: true, choices: (*model).dispensable,
		begin: func(m *model, args ...string) work {
			m.busy = append(m.busy, args[0])
			return func(w *world) {
				w.powerOff(w.hosts[args[0]])
				w.powerOn(w.hosts[args[0]])
			}
		}},
	// A whole site loses its power, so that no second copy can make up for a missing sync.
	{name: "power-cut", weight: 2, alone: true,
		choices: func(m *model) []string { return when(m.calm(), append([]string{"everywhere"}, m.sites...)...) },
		begin: func(m *model, args ...string) work {
			struck := m.at(args[0])
			if args[0] == "everywhere" {
				struck = m.servers
			}
			return func(w *world) {
				defer w.record.disturb()()
				together(w.t, struck, func(name string) { w.powerOff(w.hosts[name]) })
				together(w.t, struck, func(name string) { w.powerOn(w.hosts[name]) })
			}
		}},
	{name: "lose", weight: 1, // The new host can join only where the issuer, etcd and DNS work.
		choices: func(m *model) []string { return when(m.calm(), where(without(m.victims(), m.issuer), m.hasKeeper)...) },
		begin: func(m *model, args ...string) work {
			m.add(&fault{hits: []string{args[0], m.issuer, "etcd", "dns"}, causes: []string{"network-partition " + args[0]},
				repair: func(w *world) { w.replace(args[0]) }})
			return func(w *world) { w.destroy(w.hosts[args[0]]) }
		}},
	{name: "fill", weight: 2,
		choices: func(m *model) []string { return pairs(m.victims(), "0", "100") }, // the free MiB
		begin: func(m *model, args ...string) work {
			var over func()
			m.add(&fault{hits: m.whole(args[0]), causes: []string{"disk-full " + args[0]},
				repair: func(w *world) { harness.Must(w.t, os.Remove(w.hosts[args[0]].ballast())); over() }})
			return func(w *world) {
				free, _ := strconv.ParseInt(args[1], 10, 64)
				over = w.record.disturb()
				w.hosts[args[0]].fill(free << 20)
			}
		}},
	slowDisk,
	sickProvider,
	sickLine,
	{name: "empty", weight: 2,
		choices: func(m *model) []string {
			return where(m.services(), func(s string) bool {
				return m.calm() && m.hasKeeper(s) && !(m.rotated && strings.HasPrefix(s, m.issuer))
			})
		},
		begin: func(m *model, args ...string) work {
			f := &fault{hits: append(m.whole(args[0]), "dns"), causes: pairs([]string{"mail-lost", "issuer-broken"}, args[0]), hidden: true}
			m.add(f)
			if m.rotated {
				f.hits = append(f.hits, m.issuer, "etcd")
				f.causes = pairs([]string{"mail-lost", "node-silent", "etcd-member-down"}, args[0])
				f.repair = func(w *world) { w.destroy(w.hosts[args[0]]); w.replace(args[0]) }
			}
			return func(w *world) {
				defer w.record.disturb()()
				defer w.record.losePickup(args[0])
				w.hosts[args[0]].run(wipeScript+"systemctl start --no-block %[1]s", args[1])
			}
		}},
	{name: "snapshot", weight: 2, alone: true,
		choices: func(m *model) []string { return when(m.calm(), where(m.services(), m.hasKeeper)...) },
		begin: func(m *model, args ...string) work {
			m.rule, m.frozen = true, true
			m.add(&fault{hits: append(m.whole(args[0]), "dns"), causes: []string{"mail-lost " + args[0]}, hidden: true})
			return func(w *world) { w.goBackInTime(w.hosts[args[0]], args[1]) }
		}},
	{name: "cut", weight: 1, firewalls: never, // A branch has no second line, so this would be "isolate".
		choices: func(m *model) []string { return when(m.mayBreak() && !m.hit("etcd"), m.lines()...) },
		begin: func(m *model, args ...string) work {
			return m.harmLines(&fault{hits: []string{"etcd"}}, wan.Path{Cut: true}, args[0], args[1])
		}},
	{name: "lossy", weight: 1, mixed: true,
		choices: func(m *model) []string { return when(m.mayBreak() && !m.hit("etcd"), m.lines()...) },
		begin: func(m *model, args ...string) work {
			return m.harmLines(&fault{hits: []string{"etcd"}, hidden: true}, wan.Path{Loss: 0.05, Delay: 20 * time.Millisecond}, args[0], args[1])
		}},
	{name: "isolate", weight: 1,
		choices: func(m *model) []string {
			sites := without(m.sites, when(m.firewalls, hub)...)
			return when(m.calm() && !m.hit("etcd", "ldap"), sites...)
		},
		begin: func(m *model, args ...string) work {
			return m.harmLines(&fault{hits: append(m.at(args[0]), "etcd")}, wan.Path{Cut: true}, args[0], without(m.sites, args[0])...)
		}},
	{name: "silence-dns", weight: 1,
		choices: func(m *model) []string { return when(m.mayBreak() && !m.hit("dns"), "") },
		begin: func(m *model, _ ...string) work {
			m.add(&fault{hits: []string{"dns"}, causes: []string{"resolver"}, repair: func(w *world) { w.setLines(wan.Path{}, "dns", w.sites...) }})
			return func(w *world) { w.setLines(wan.Path{Cut: true}, "dns", w.sites...) }
		}},
	{name: "silence-ldap", weight: 1,
		choices: func(m *model) []string { return when(m.mayBreak() && !m.hit("ldap"), "") },
		begin: func(m *model, _ ...string) work {
			m.add(&fault{hits: []string{"ldap"}, causes: []string{"ldap corp"}, repair: func(w *world) { w.ldap.Cut.Store(false) }})
			return func(w *world) { w.ldap.Cut.Store(true) }
		}},
	{name: "refuse", weight: 2,
		choices: func(m *model) []string { return when(m.mayBreak() && !m.hit("provider"), "known", "strange") },
		begin: func(m *model, args ...string) work {
			m.add(&fault{hits: []string{"provider"}, causes: []string{"provider-hold internet"}, repair: func(w *world) { w.provider.Refuse(standin.AtData, "") }})
			return func(w *world) {
				reply := standin.GoogleRelayDenied
				if args[0] == "strange" {
					reply = "554 " + strangeStatus + " Computer says no."
					w.record.allowStrangeBounces(2 * len(exits))
				}
				w.provider.Refuse(standin.AtData, reply)
			}
		}},
	{name: "expire-secret", weight: 1,
		choices: func(m *model) []string { return when(m.mayBreak() && !m.hit("provider"), "") },
		begin: func(m *model, _ ...string) work {
			secret := fmt.Sprint(password, m.step)
			m.add(&fault{hits: []string{"provider"}, causes: []string{"smart-host-login internet", "provider-hold 535"}, repair: func(w *world) {
				w.files[passwordFile] = secret
				for _, name := range exits {
					w.hosts[name].write(passwordFile, secret)
				}
			}})
			return func(w *world) { w.provider.SetPassword(providerUser, secret) }
		}},
	{name: "clock", weight: 2,
		choices: func(m *model) []string { return when(harness.CanShiftClock, pairs(m.victims(), "+6m", "-6m")...) },
		begin: func(m *model, args ...string) work {
			m.add(&fault{hits: m.whole(args[0]), causes: []string{"clock-wrong " + args[0]}, repair: func(w *world) { w.shiftClock(w.hosts[args[0]], 0) }})
			by, _ := time.ParseDuration(args[1])
			return func(w *world) { w.shiftClock(w.hosts[args[0]], by) }
		}},
}

func (m *model) harmLines(f *fault, path wan.Path, site string, others ...string) work {
	var over func()
	f.causes = pairs(lineCauses, append([]string{site}, others...)...)
	f.repair = func(w *world) { w.setLines(wan.Path{}, site, others...); over() }
	m.add(f)
	return func(w *world) {
		over = w.record.disturb()
		w.setLines(path, site, others...)
		if path.Cut { // A cut line breaks transfers only once.
			over()
		}
	}
}

func (w *world) setLines(path wan.Path, site string, others ...string) {
	for _, other := range others {
		w.network.Between(site, other, path)
	}
}

func (w *world) powerOff(h *host) {
	defer w.record.disturb()()
	h.Unplugged.Store(true)
	h.cutPower()
}

func (w *world) powerOn(h *host) {
	h.Unplugged.Store(false)
	h.boot()
}

func (w *world) destroy(h *host) {
	w.powerOff(h)
	h.destroy()
	w.record.losePickup(h.Name)
}

// goBackInTime puts the data folder of a service back to a snapshot that lacks a change and a held message.
func (w *world) goBackInTime(h *host, unit string) {
	defer w.record.disturb()()
	h.takeSnapshot(unit)
	w.edit("Recipient pat", "displayName: Pat of step %d", w.step)
	w.sendHeld(h.Name)
	h.restoreSnapshot(unit)
	if unit == "postroad" {
		w.record.losePickup(h.Name)
	}
}

// shiftClock sets the clock of a host's running services.
func (w *world) shiftClock(h *host, by time.Duration) {
	h.run("systemctl start postroad") // waits for a node that has just been killed
	for _, file := range glob(w.t, filepath.Join(h.cgroup, "system.slice/postroad*/cgroup.procs")) {
		for _, word := range strings.Fields(harness.File(file)()) {
			pid, _ := strconv.Atoi(word)
			harness.ShiftClock(w.t, pid, by)
		}
	}
}
