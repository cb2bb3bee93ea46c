package top

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// BenchmarkYear measures the files of 365 days with a million messages each, and the report of all daily tables.
// The messages come from 2,000 devices at 50 sites, and a tenth of them leaves without TLS.
//
// One day is counted in full. The other days are copies in which the rare domains have new names.
func BenchmarkYear(b *testing.B) {
	r := rand.New(rand.NewPCG(1, 2))
	tail := rand.NewZipf(r, 1.2, 1, 1_000_000)
	for _, c := range []struct {
		name   string
		domain func(i int) string
	}{
		{"tail", func(int) string { return fmt.Sprintf("company-%d.example", tail.Uint64()) }},
		{"flood", func(i int) string { return fmt.Sprintf("%x.test", i) }},
		{"flood-of-long-names", func(i int) string { return fmt.Sprintf("%x.%s.test", i, strings.Repeat("x", 150)) }},
	} {
		b.Run(c.name, func(b *testing.B) {
			counter := open(b.TempDir())
			countDay(counter, r, c.domain)
			size := copyDay(b, counter, 365)
			defer reportCPU(b, usedCPU())
			for b.Loop() {
				if n := ask(b, counter, 365*day, noon().Add(365*day)).GetTotals().GetMessages(); n != 365_000_000 {
					b.Fatalf("%d messages", n)
				}
			}
			b.ReportMetric(float64(size)/1e6, "MB-on-disk")
		})
	}
}

func usedCPU() int64 {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it cannot fail for this process
	return usage.Utime.Nano() + usage.Stime.Nano()
}

// reportCPU gives a figure that depends little on the load of the machine.
func reportCPU(b *testing.B, before int64) {
	b.ReportMetric(float64(usedCPU()-before)/float64(b.N), "cpu-ns/op")
}

func countDay(c *Counter, r *rand.Rand, domain func(int) string) {
	var batch []mail.Event
	for i := range 1_000_000 {
		device, to := r.IntN(2000), "a@"+domain(i)
		in, out := entry(fmt.Sprint("application-", device), "", fmt.Sprint("site-", device%50), to), departure(i, "encrypted 1.3", to)
		if in.Size = 1000 + r.Int64N(200_000); i%10 == 0 {
			out.TLS = mail.ClearText
		}
		if batch = append(batch, in, out); len(batch) == 2000 {
			c.Count(batch)
			c.save(noon())
			batch = batch[:0]
		}
	}
	c.save(noon().Add(day))
}

func copyDay(b *testing.B, c *Counter, days int) (size int) {
	file, err := c.days.load(noon())
	for n := 0; n < days && err == nil; n++ {
		p := period{room: answerRoom}
		p.read(file)
		for _, table := range []int{domains, noTLS} {
			rows := map[string]*row{}
			for name, x := range p.tables[table].rows {
				if x.sure[messages] < 20 {
					name = fmt.Sprintf("%x%s", n, name)
				}
				rows[name] = x
			}
			p.tables[table].rows = rows
		}
		frame := p.frame()
		size += len(frame)
		err = os.WriteFile(c.days.path(noon().Add(time.Duration(n)*day)), frame, 0o600)
	}
	if err != nil {
		b.Fatal(err)
	}
	return size
}
