package deliver

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/node/mail"
	dat "github.com/postroad/postroad/node/mail/tnef/tneftest"
)

func winmail(stream []byte) string {
	return "Content-Type: application/ms-tnef\r\nContent-Transfer-Encoding: base64\r\n\r\n" +
		regexp.MustCompile(`.{1,76}`).ReplaceAllString(base64.StdEncoding.EncodeToString(stream), "$0\r\n")
}

func unpackForX(o *Options) {
	o.Settings = func(mail.Hop) Settings {
		return Settings{UnpackTNEF: func(domain string) bool { return domain == "x.example" }}
	}
}

func TestOnlyDomainsThatAskGetWinmailUnpacked(t *testing.T) {
	letter := winmail(dat.Letter())
	for _, ext := range [][]string{nil, {"PIPELINING"}, {"PIPELINING", "CHUNKING"}} {
		f := &fake{ext: ext}
		feed := newFeed(t, message(letter, "ada@x.example", "bob@y.example", "cy@x.example"))
		err := serve(t, smartHost(), feed, f.serve, unpackForX)
		if err != nil || len(f.bodies) != 2 || !strings.Contains(f.bodies[0], "notes.txt") || f.bodies[1] != letter {
			t.Fatalf("%v: %v, and the host has %q", ext, err, f.bodies)
		}
		if order := regexp.MustCompile(`MAIL|\w+@[xy]`).FindAllString(strings.Join(f.lines, " "), -1); fmt.Sprint(order) != "[MAIL ada@x cy@x MAIL bob@y]" {
			t.Errorf("%v: the commands are %q", ext, f.lines)
		}
		for to, o := range feed.got {
			if o.Result != mail.Delivered || strings.Contains(o.Text, "was unpacked") == (to == "bob@y.example") {
				t.Errorf("%v: %s has %+v", ext, to, o)
			}
		}
	}
}

func TestWinmailStaysIfItsFilesWouldBounce(t *testing.T) {
	letter := winmail(dat.Letter())
	f := &fake{ext: []string{fmt.Sprint("SIZE ", len(letter))}}
	feed := newFeed(t, message(letter, "ada@x.example"))
	err := serve(t, smartHost(), feed, f.serve, unpackForX)
	if o := feed.got["ada@x.example"]; err != nil || len(f.bodies) != 1 || f.bodies[0] != letter || !strings.Contains(o.Text, "would be too large") {
		t.Errorf("%v, %+v, and the host has %q", err, o, f.bodies)
	}
}

func TestLargeWinmailWaitsForRoom(t *testing.T) {
	large := winmail(dat.Stream("IPM.Note", dat.Attachment("a", strings.Repeat("x", 200_000))))
	for busy, want := range map[bool]string{false: "delivered 2.0.0", true: "deferred 4.3.0"} {
		synctest.Test(t, func(t *testing.T) {
			d := &pipeDialer{server: (&fake{ext: []string{"PIPELINING"}}).serve}
			o := Options{Hostname: "me.example", Dialer: d, Memory: budget.New(1 << 20)} // so small that it has room for one large winmail.dat
			unpackForX(&o)
			a := New(o)
			if busy {
				other, _ := o.Memory.Take(t.Context(), budget.Accepted, "", 1<<20)
				defer other.Release()
			}
			feed := newFeed(t, message(winmail(dat.Letter()), "small@x.example"), message(large, "one@x.example"), message(large, "two@x.example"),
				message(body+strings.Repeat("long\r\n", 50_000), "plain@x.example"))
			if err := a.Serve(t.Context(), smartHost(), feed); err != nil {
				t.Error(err)
			}
			if _, err := o.Memory.Take(t.Context(), budget.Accepted, "", 1<<20); (err != nil) != busy {
				t.Errorf("after the session, a claim gets %v", err)
			}
			d.wg.Wait()
			feed.expect(map[string]string{"small@x.example": "delivered 2.0.0", "one@x.example": want, "two@x.example": want, "plain@x.example": "delivered 2.0.0"})
		})
	}
}
