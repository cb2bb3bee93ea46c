//go:build integration

package bench

import (
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-smtp"
	"github.com/miekg/dns"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/sickhost"
	"github.com/postroad/postroad/test/e2e/wan"
)

var uplinkRows = flag.String("uplink", "", "regular expression for the names of the rows that BenchmarkUplink runs; the default is all")

const (
	uplinkRate     = 10 * wan.Mbit
	uplinkFor      = 110 * time.Second
	newsletterSize = 500_000
	// uplinkAllows is how many copies fit through the line. A packet of 1,500 octets carries 1,448.
	uplinkAllows = int(uplinkFor/time.Second) * uplinkRate / 8 * 1448 / 1500 / newsletterSize
)

// uplinkRow is a row of BenchmarkUplink. Every second one of the first domains is bad, until there are so many bad ones.
type uplinkRow struct {
	name         string
	domains, bad int
}

// BenchmarkUplink sends 500 kB to the MX hosts of many domains over 10 Mbit/s, and counts the recipients that are reached in 110 s.
// After 30 s another client sends an alarm to the last domain. Half of the bad domains drop all packets, and half never greet.
// A relay that `postroad init` has made runs beside Postfix, each on its own line.
func BenchmarkUplink(b *testing.B) {
	rows := []uplinkRow{{"Thousand", 1000, 0}, {"TenThousand", 10_000, 0}, {"BadDomains", 1000, 400}}
	var runs []*uplinkRun
	for _, row := range chosen(b, *uplinkRows, rows, func(r uplinkRow) string { return r.name }) {
		runs = append(runs, newUplinkRun(b, row).withPostroad(), newUplinkRun(b, row).withPostfix())
	}
	lines := make([]string, len(runs))
	sideBySide(b, len(runs), func(i int) {
		time.Sleep(time.Duration(i) * 3 * time.Second) // The start of a run keeps the processors busy.
		lines[i] = runs[i].play()
	})
	printTable(b, "Row\tRelay\tReached\tOf the line\tAlarm\tPeak memory\tCPU\tConnections\tStalled", lines)
}

// BenchmarkSlowSmartHost times 200 messages for a smart host that takes 2 s for each.
func BenchmarkSlowSmartHost(b *testing.B) {
	s := situation{name: "SlowSmartHost", hosts: 1}
	relays := []*contender{postroadContender(b, s), postfixContender(b, s)}
	var took [2]outcome
	sideBySide(b, len(relays), func(i int) {
		c := relays[i]
		c.host.Change(func(h *sickhost.Behaviour) { h.PerMessage = 2 * time.Second })
		began := time.Now()
		took[i] = c.delay(began, longestDelay, c.sendMany(200, 4)...)
		c.account()
	})
	line := fmt.Sprintf("%s\t%s\t%s\t%s", took[0], took[1], noLater.text, noLater.verdict(took[0], took[1]))
	printTable(b, "Postroad\tPostfix\tWanted\tMet", []string{line})
}

// uplinkRun is one relay of a row. The first host of its line is healthy, and the second never greets.
type uplinkRun struct {
	*sickhost.Line
	uplinkRow
	b       *testing.B
	relay   string
	pids    func() []int
	stalled func() int
}

func newUplinkRun(b *testing.B, row uplinkRow) *uplinkRun {
	r := &uplinkRun{Line: sickhost.NewLine(b, 2, wan.Path{Delay: sickhost.Usual.Delay, Rate: uplinkRate}), uplinkRow: row, b: b}
	r.Hosts[0].Change(func(h *sickhost.Behaviour) { h.PerMessage = 0 })
	r.Hosts[1].Change(func(h *sickhost.Behaviour) { h.Silent = true })
	port, err := r.Office.ListenPacket(b.Context(), "udp", "127.0.0.1:53")
	harness.Must(b, err)
	b.Cleanup(func() { port.Close() })
	go dns.ActivateAndServe(nil, port, r)
	return r
}

// ServeDNS makes each domain its own MX host.
func (r *uplinkRun) ServeDNS(w dns.ResponseWriter, ask *dns.Msg) {
	reply, q := new(dns.Msg).SetReply(ask), ask.Question[0]
	reply.RecursionAvailable = true
	header := dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: dns.ClassINET, Ttl: 3600}
	var n int
	switch _, err := fmt.Sscanf(q.Name, "d%d.sink.test.", &n); {
	case err != nil:
		reply.Rcode = dns.RcodeNameError
	case q.Qtype == dns.TypeMX:
		reply.Answer = []dns.RR{&dns.MX{Hdr: header, Mx: q.Name}}
	case q.Qtype == dns.TypeA:
		reply.Answer = []dns.RR{&dns.A{Hdr: header, A: net.ParseIP(strings.Trim(r.hostOf(n), "[]"))}}
	}
	_ = w.WriteMsg(reply) // The relay asks again.
}

func (r *uplinkRun) hostOf(domain int) string {
	switch {
	case domain >= 2*r.bad || domain%2 == 1:
		return r.SmartHosts()[0]
	case domain%4 == 0:
		return r.SmartHosts()[1]
	}
	return "10.69.0.99" // No host of the emulated network has this address.
}

func (r *uplinkRun) withPostroad() *uplinkRun {
	line := fmt.Sprintf("sudo postroad init --foreground --type relay --domain bench.test --hostname %s.example.test "+
		"--address %s --relay-networks 127.0.0.0/24", r.Office.Name, r.Office.Addr)
	service := harness.StartOn(r.b, r.Office.Host, filepath.Join(r.b.ArtifactDir(), r.name+".log"), r.Office.Command(line))
	service.Await(2*time.Minute, func() error { return harness.Matches(service.Output(), `host is set up`) })
	r.Office.Run(r.b, "", "postroadctl patch SMTPConnector internet disabled=false").OK(r.b)
	pids := []int{service.PID}
	for child := range strings.FieldsSeq(harness.Command(r.b, "", "pgrep", "-P", strconv.Itoa(service.PID)).Stdout) {
		pid, err := strconv.Atoi(child)
		harness.Must(r.b, err)
		pids = append(pids, pid)
	}
	r.relay, r.pids = "Postroad", func() []int { return pids }
	r.stalled = func() int { return strings.Count(service.Output(), "transfer_stalled") }
	return r
}

func (r *uplinkRun) withPostfix() *uplinkRun {
	settings := append(usualTimers(), "smtp_host_lookup = dns", "smtp_dns_support_level = enabled", "disable_dns_lookups = no")
	r.Office.Visit(r.b, func() {
		p := harness.StartPostfixAt(r.b, 25, "unused.test", nil, settings...)
		r.relay, r.pids = "Postfix", p.Processes
		r.stalled = func() int { return strings.Count(p.Log(), "while sending message body") }
	})
	return r
}

// play returns a line of the table.
func (r *uplinkRun) play() string {
	defer r.Refuse()
	cpu := cpuSeconds(r.pids())
	var began, alarmed time.Time
	for to := range slices.Chunk(addresses(r.domains, r.domains), 1000) { // Postfix accepts no more for one message.
		r.Office.Visit(r.b, func() { harness.Must(r.b, SendOne("127.0.0.1:25", newsletterSize, to)) })
		if began.IsZero() {
			began = time.Now()
		}
	}
	peak, end := 0, began.Add(uplinkFor)
	for ; time.Now().Before(end); time.Sleep(2 * time.Second) {
		peak = max(peak, uplinkMiB(r.pids()))
		if alarmed.IsZero() && time.Since(began) >= 30*time.Second {
			alarmed = r.sendAlarm()
		}
	}
	seen := r.Hosts[0].Record()
	reached, alarm := 0, outcome{time.Since(alarmed).Seconds(), "%.0f s", true}
	for name, times := range seen.Arrivals {
		if name == "alarm" {
			alarm = outcome{value: times[0].Sub(alarmed).Seconds(), format: "%.1f s"}
		} else if times[0].Before(end) {
			reached++
		}
	}
	if reached == 0 {
		r.b.Errorf("%s: %s has delivered nothing, so the row shows nothing", r.name, r.relay)
	}
	return fmt.Sprintf("%s\t%s\t%d\t%d %%\t%s\t%d MiB\t%.1f s\t%d\t%d", r.name, r.relay, reached, 100*reached/uplinkAllows,
		alarm, peak, cpuSeconds(r.pids())-cpu, len(seen.Connections), r.stalled())
}

func (r *uplinkRun) sendAlarm() time.Time {
	var conn net.Conn
	var err error
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	r.Office.Visit(r.b, func() { conn, err = dialer.Dial("tcp", "127.0.0.1:25") })
	harness.Must(r.b, err)
	client := smtp.NewClient(conn)
	defer client.Close()
	from, to := "ups@bench.test", fmt.Sprintf("alarm@d%d.sink.test", r.domains-1)
	letter := harness.Letter(from, to, sickhost.MessageID("alarm"), "The power has failed.\r\n")
	harness.Must(r.b, client.SendMail(from, []string{to}, strings.NewReader(letter)))
	return time.Now()
}

// uplinkMiB is the memory of a relay's processes. It counts their program files once, as those of the largest process, because
// the kernel's proportional figure would divide them among all relays that run side by side.
func uplinkMiB(pids []int) int {
	anonymous, files := 0, 0
	for _, pid := range pids {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid)) // A process may have ended.
		var size, resident, shared int
		if _, err := fmt.Sscan(string(text), &size, &resident, &shared); err == nil {
			anonymous, files = anonymous+resident-shared, max(files, shared)
		}
	}
	return (anonymous + files) * os.Getpagesize() >> 20
}
