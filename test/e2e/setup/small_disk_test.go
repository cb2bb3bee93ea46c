//go:build integration

package setup

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

// mountDisk gives a folder of the host a file system of its own, and returns the path under which the test finds it.
func (h *host) mountDisk(folder, options string) string {
	h.t.Helper()
	disk := h.t.TempDir()
	harness.Must(h.t, syscall.Mount("tmpfs", disk, "tmpfs", 0, fmt.Sprintf("mode=711,uid=%d,gid=%[1]d,%s", postroad, options)))
	h.t.Cleanup(func() { _ = syscall.Unmount(disk, syscall.MNT_DETACH) })
	harness.Must(h.t, os.MkdirAll(h.path(folder), 0o755))
	harness.Must(h.t, h.Attach(disk, h.path(folder)))
	return disk
}

func (h *host) badmailMetric() string {
	client := http.Client{Transport: &http.Transport{DialContext: h.Dial, DisableKeepAlives: true}}
	page, err := client.Get("http://127.0.0.1:9691/metrics")
	if err != nil {
		return err.Error()
	}
	defer page.Body.Close()
	text, _ := io.ReadAll(page.Body)
	_, rest, _ := strings.Cut(string(text), "\npostroad_badmail_total ")
	value, _, _ := strings.Cut(rest, "\n")
	return "counted " + value + "."
}

func TestRefusedBouncesDoNotFillASmallDisk(t *testing.T) {
	t.Parallel()
	const (
		diskSize = 176 << 20 // the spool reuses about 70 MiB of files
		batch    = 16
		within   = 2 * time.Minute
		line     = "sudo postroad init --foreground --type relay --domain example.test --hostname relay.example.test --admin ada " +
			"--smart-host [127.0.0.1]:2525 --relay-networks 127.0.0.1"
	)
	h := newHosts(t, "relay")["relay"]
	disk := h.mountDisk("/var/lib/postroad", "size=4g")
	archive := h.mountDisk("/archive", "size=4m")
	listener, err := h.Listen(t.Context(), "tcp", "127.0.0.1:2525")
	harness.Must(t, err)
	provider := &standin.Provider{Host: "provider.test", Domains: []string{"example.test", "partner.test"}}
	provider.Serve(t, listener, standin.NewAuthority(t))
	acceptOnly := func(address string) {
		provider.Follow(func(at standin.Stage, _ string, to []string) string {
			if at == standin.AtRcpt && to[0] != address {
				return "550 5.1.1 User unknown"
			}
			return ""
		})
	}
	delivered := func() (all []string) {
		for _, m := range provider.Accepted() {
			all = append(all, harness.OneLine(m.Content))
		}
		return all
	}
	body := strings.Repeat(strings.Repeat("x", 998)+"\r\n", 250) // small enough to come back whole in its bounce
	sent := 0
	send := func(to string) {
		t.Helper()
		sent++
		h.Visit(t, func() {
			err = harness.SendLetter(t, "127.0.0.1:25", "noreply@example.test", fmt.Sprint(sent, "@id.test"), body, to)
		})
		if err != nil {
			t.Fatalf("message %d is refused: %v", sent, err)
		}
	}
	doctor := func(check string) func() string {
		return func() string { return harness.OneLine(h.run("postroadctl doctor --check " + check).Stdout) }
	}

	relay := h.start(line).says(setUp)
	// The default reserves exceed this disk, and the default rate limits would suppress most bounces.
	h.run("postroadctl patch Server relay backPressure.diskSizeHigh=16MiB").OK(t)
	h.run("postroadctl patch Organization reports.perSender=10000 reports.perSource=10000").OK(t)
	acceptOnly("ada@example.test")
	send("gone@partner.test")
	notice := harness.Arrives(t, within, delivered, "Subject: Undeliverable mail")
	harness.Shows(t, within, func() string { return h.run("postroadctl queue messages failed").Stdout }, "gone@partner.test")
	harness.Shows(t, within, relay.log.String, `"kind":"SEND"`) // or the notice could be sent again after the restart
	relay.stop()
	h.write("/etc/postroad/node.yaml", h.read("/etc/postroad/node.yaml")+"minFree: 16MiB\n")
	harness.Must(t, syscall.Mount("tmpfs", disk, "tmpfs", syscall.MS_REMOUNT, fmt.Sprint("size=", diskSize)))
	h.start(line)
	finding := harness.Shows(t, within, doctor("badmail"), "WARN", "1 message could be neither delivered nor bounced", "User unknown")
	h.Visit(t, func() { harness.AwaitPort(t, "127.0.0.1:25") })

	// From here on, the notice to the postmaster is refused too, so the metric counts each message twice.
	acceptOnly("pat@partner.test")
	refused := 0
	sendToDead := func(messages int) {
		t.Helper()
		for range messages {
			send(fmt.Sprint("gone", sent, "@partner.test"))
		}
		refused += messages
		harness.Shows(t, within, h.badmailMetric, fmt.Sprintf("counted %d.", 2*refused))
	}
	for refused*len(body) < 3*diskSize {
		sendToDead(batch)
	}
	send("pat@partner.test")
	harness.Arrives(t, within, delivered, "pat@partner.test")
	if files, _ := filepath.Glob(filepath.Join(disk, "badmail", "*")); len(files) > 0 {
		t.Errorf("badmail has %d files", len(files))
	}
	harness.Has(t, notice, "The server relay has kept the original message as failed mail", "!badmail")
	harness.Has(t, finding, "kept as failed mail", "postroadctl queue messages failed")
	harness.Has(t, doctor("folder-fills-disk")(), "!WARN")

	// A folder that the administrator has named gets every bounce, and doctor warns before its disk is full.
	harness.Must(t, syscall.Mount("tmpfs", disk, "tmpfs", syscall.MS_REMOUNT, "size=4g")) // a node applies no change with under 64 MiB free
	h.run("postroadctl patch VirtualServer mx badmailDirectory=/archive").OK(t)
	harness.Eventually(t, within, func() error {
		sendToDead(1)
		files, _ := filepath.Glob(filepath.Join(archive, "*.eml"))
		isNotice := func(file string) bool { return len(harness.ReadFile(t, file)) < len(body) } // which has only the header
		if files = slices.DeleteFunc(files, isNotice); len(files) < 13 {
			return fmt.Errorf("%d messages do not fill three quarters of the named folder's disk", len(files))
		}
		return nil
	})
	harness.Shows(t, within, doctor("folder-fills-disk"), "WARN folder-fills-disk /archive", "The folder takes at least")
}

// With the default reserves, this disk has no room for failed mail. The rate limits suppress the later bounces.
func TestBadmailDoesNotFillADiskWithoutRoomForFailedMail(t *testing.T) {
	t.Parallel()
	const (
		invoices, batch = 700, 5
		within          = 2 * time.Minute
	)
	h := newHosts(t, "relay")["relay"]
	disk := h.mountDisk("/var/lib/postroad", "size=740000000")
	listener, err := h.Listen(t.Context(), "tcp", "127.0.0.1:2525")
	harness.Must(t, err)
	provider := &standin.Provider{Host: "provider.test", Domains: []string{"example.test", "partner.test"}}
	provider.Serve(t, listener, standin.NewAuthority(t))
	provider.Refuse(standin.AtRcpt, "550 5.1.1 User unknown")
	h.start("sudo postroad init --foreground --type relay --domain example.test --hostname relay.example.test --admin ada " +
		"--smart-host [127.0.0.1]:2525 --relay-networks 127.0.0.1").says(setUp)
	h.Visit(t, func() { harness.AwaitPort(t, "127.0.0.1:25") })
	body := strings.Repeat(strings.Repeat("x", 998)+"\r\n", 240)
	for sent := range invoices {
		h.Visit(t, func() {
			err = harness.SendLetter(t, "127.0.0.1:25", "billing@app.test", fmt.Sprint(sent, "@id.test"), body, "gone@partner.test")
		})
		if err != nil {
			t.Fatalf("invoice %d is refused: %v", sent, err)
		}
		if sent%batch == 0 { // A backlog would fill this disk by itself.
			harness.Shows(t, within, func() string { return h.run("postroadctl queue list").Stdout }, "No mail is queued")
		}
	}
	harness.Shows(t, within, func() string { return harness.OneLine(h.run("postroadctl doctor --check badmail").Stdout) },
		"WARN badmail /var/lib/postroad/badmail/truncated", "only the beginning of each message", "User unknown")
	if files, _ := filepath.Glob(filepath.Join(disk, "badmail", "truncated", "*.eml")); len(files) > 500 {
		t.Errorf("%d truncated messages are kept", len(files))
	}
}

// The spool's logs and tables of a past backlog exceed the space that this disk has beyond the default reserves.
func TestSmallDiskAcceptsMailAgainAfterABacklog(t *testing.T) {
	t.Parallel()
	const within = 3 * time.Minute
	h := newHosts(t, "relay")["relay"]
	h.mountDisk("/var/lib/postroad", "size=740000000")
	listener, err := h.Listen(t.Context(), "tcp", "127.0.0.1:2525")
	harness.Must(t, err)
	provider := &standin.Provider{Host: "provider.test", Domains: []string{"example.test", "partner.test"}}
	provider.Serve(t, listener, standin.NewAuthority(t))
	provider.Refuse(standin.AtRcpt, "550 5.1.1 User unknown")
	answer := provider.Hang(standin.AtRcpt)
	defer answer()
	h.start("sudo postroad init --foreground --type relay --domain example.test --hostname relay.example.test --admin ada " +
		"--smart-host [127.0.0.1]:2525 --relay-networks 127.0.0.1").says(setUp)
	h.Visit(t, func() { harness.AwaitPort(t, "127.0.0.1:25") })
	body := strings.Repeat(strings.Repeat("x", 998)+"\r\n", 240)
	sent := 0
	send := func() (err error) {
		sent++
		h.Visit(t, func() {
			err = harness.SendLetter(t, "127.0.0.1:25", "billing@app.test", fmt.Sprint(sent, "@id.test"), body, "gone@partner.test")
		})
		return err
	}
	for err == nil {
		err = send()
	}
	harness.Has(t, err.Error(), "452")
	harness.Shows(t, within, func() string { return h.run("postroadctl node list").Stdout }, "REFUSES")
	answer()
	harness.Shows(t, within, func() string { return h.run("postroadctl queue list").Stdout }, "No mail is queued")
	harness.Eventually(t, within, send)
}
