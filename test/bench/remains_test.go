//go:build integration

package bench

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/smtp"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const (
	// Further mail comes in steps of a megabyte, as messages that are too small to get files of their own.
	fillerSize, fillersPerStep = 100_000, 10
	mostSteps                  = 400
	// fullLogs is enough mail, in megabytes, for the write-ahead logs to grow to their final size.
	fullLogs = 48
)

// BenchmarkRemains measures how long the text of delivered mail stays in the spool's files, on a relay
// that `postroad init` has made. Pebble compresses nothing there, so a search of the bytes finds what a reader would.
func BenchmarkRemains(b *testing.B) {
	sink := newSink(b)
	r := searchedRelay{b, idlePostroad(b, sink.Address()), sink}
	for b.Loop() {
		r.deliver("Large", 6<<20)
		r.deliver("Medium", 1<<20)
		r.deliver("Small", 10<<10)
		time.Sleep(*idleFor)
		r.show(fmt.Sprint("after ", *idleFor, " without mail"), "Large", "Medium", "Small")
		r.displace("Small")

		r.fill(fullLogs)
		r.deliver("Later", 10<<10)
		r.displace("Later")
		r.show("after all that small mail", "Medium")

		// A restart moves waiting mail from the log into a table, as 16 MiB of further mail would.
		r.deliver("Passed", 10<<10)
		r.ctl("node", "outbound", "disable", "--yes", "--reason", "benchmark")
		r.submit("Waited", 10<<10)
		r.ctl("node", "restart", "--all")
		r.ctl("node", "outbound", "enable", "--yes")
		r.await()
		r.ctl("node", "restart", "--all")
		r.show("after a restart", "Medium", "Passed", "Waited")
		r.displace("Waited")
	}
}

// searchedRelay is a relay whose spool is searched for messages. A message has a name, which each line of its text repeats.
type searchedRelay struct {
	b *testing.B
	idler
	sink *Sink
}

func lineOf(name string) string { return "This is the text of the message " + name + ".\r\n" }

func (r searchedRelay) submit(name string, size int) {
	r.sink.Reset(1)
	message := idHeader + "0\r\n" + content(0) + strings.Repeat(lineOf(name), size/len(lineOf(name)))
	harness.Eventually(r.b, 2*time.Minute, func() error { return sendText(r.address, message) })
}

// sendText is smtp.SendMail without STARTTLS, for which the relay has no public certificate.
func sendText(address, message string) error {
	c, err := smtp.Dial(address)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := errors.Join(c.Mail("sender@bench.test"), c.Rcpt("someone@sink.test")); err != nil {
		return err
	}
	w, err := c.Data()
	if err != nil {
		return err
	}
	_, err = w.Write([]byte(message))
	return errors.Join(err, w.Close(), c.Quit())
}

// await returns when the sink has all its mail, and the relay has had time to record that.
func (r searchedRelay) await() {
	if _, _, missing := r.sink.Wait(2 * time.Minute); missing > 0 {
		r.b.Fatalf("%d messages have not arrived", missing)
	}
	time.Sleep(100 * time.Millisecond)
}

func (r searchedRelay) deliver(name string, size int) {
	r.submit(name, size)
	r.await()
	if size < 4<<20 && len(r.files(name)) == 0 {
		r.b.Fatalf("the search does not find the message %s even now; if the spool compresses or erases mail, correct docs/security.md", name)
	}
}

func (r searchedRelay) fill(steps int) {
	n := steps * fillersPerStep
	r.sink.Reset(n)
	text := content(fillerSize)
	for i := range n {
		harness.Must(r.b, sendText(r.address, fmt.Sprint(idHeader, i, "\r\n", text)))
	}
	r.await()
}

func (r searchedRelay) ctl(args ...string) {
	harness.Command(r.b, "", "env", append([]string{"HOME=/root", "chroot", r.disk.Dir, "/usr/bin/postroadctl"}, args...)...).OK(r.b)
}

// files names the files of the spool that have text of a message.
func (r searchedRelay) files(name string) (found []string) {
	spool := os.DirFS(filepath.Join(r.disk.Dir, "var/lib/postroad/spool"))
	harness.Must(r.b, fs.WalkDir(spool, ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		text, err := fs.ReadFile(spool, path)
		if errors.Is(err, fs.ErrNotExist) {
			found = append(found, path) // a log that was just renamed for reuse may still have the text
			return nil
		}
		if bytes.Contains(text, []byte(lineOf(name))) {
			found = append(found, path)
		}
		return err
	}))
	return found
}

func (r searchedRelay) show(when string, names ...string) {
	for _, name := range names {
		fmt.Printf("%-7s %s: in %v\n", name, when, r.files(name))
	}
}

// displace sends further mail until no file has text of a message.
func (r searchedRelay) displace(name string) {
	steps := 0
	for ; steps < mostSteps && len(r.files(name)) > 0; steps++ {
		r.fill(1)
	}
	r.show(fmt.Sprint("after ", steps, " MB of further mail"), name)
	r.b.ReportMetric(float64(steps), name+"-MB")
}
