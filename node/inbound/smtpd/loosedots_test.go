package smtpd_test

import (
	"bytes"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/inbound/smtpd"
)

// keeper keeps the content of the messages that it accepts.
type keeper struct {
	discard
	kept *[]string
}

func (k keeper) Data(r io.Reader) error {
	b, err := io.ReadAll(r)
	if err == nil {
		*k.kept = append(*k.kept, string(b))
	}
	return err
}

// oldDevice sends each part in pieces of at most size octets, and is silent for a minute after each part.
func oldDevice(t *testing.T, size int, parts ...string) (replies string, accepted []string) {
	synctest.Test(t, func(*testing.T) {
		s := smtpd.New(smtpd.Config{Hostname: "h", NULs: smtpd.NULsDrop, Old: smtpd.OldDevices{BareLineFeeds: true}},
			smtpd.BackendFunc(func(*smtpd.Conn) (smtpd.Session, error) { return keeper{kept: &accepted}, nil }), nil)
		ours, theirs := net.Pipe()
		s.Start(theirs, smtpd.Terms{})
		var heard bytes.Buffer
		go io.Copy(&heard, ours)
		for _, part := range parts {
			for piece := range slices.Chunk([]byte(part), size) {
				ours.Write(piece)
			}
			<-time.After(time.Minute)
		}
		ours.Close()
		s.Close()
		synctest.Wait()
		replies = heard.String()
	})
	return replies, accepted
}

const (
	toData   = "HELO c\r\nMAIL FROM:<a@example.com>\r\nRCPT TO:<b@example.com>\r\nDATA\r\n"
	injected = "MAIL FROM:<smuggled@example.com>\r\nRCPT TO:<victim@example.com>\r\nDATA\r\nSubject: forged\r\n"
)

func TestBareLineFeeds(t *testing.T) {
	lf := strings.ReplaceAll(toData, "\r", "")
	for name, c := range map[string]struct{ parts, want []string }{
		"LF throughout":       {[]string{lf + "a: b\n\n..c\n..\n.\n" + lf + "d\r\n.\nQUIT\n"}, []string{"a: b\r\n\r\n.c\r\n.\r\n", "d\r\n"}},
		"LF in the content":   {[]string{toData + "a\n.b\n.\nc\r\n..d\r\n.\r\n" + toData + ".\r\n"}, []string{"a\r\n.b\r\n.\r\nc\r\n.d\r\n", ""}},
		"doubled after LF":    {[]string{toData + "a\n..b\n..\n...\r\n.\r\n"}, []string{"a\r\n.b\r\n.\r\n..\r\n"}},
		"ends with LF.LF":     {[]string{toData + "a\n.\n", "QUIT\r\n"}, []string{"a\r\n"}},
		"ends with LF.CRLF":   {[]string{toData + "a\n.\r\n", "QUIT\r\n"}, []string{"a\r\n"}},
		"ends with CRLF.LF":   {[]string{toData + "a\r\n.\n", "QUIT\r\n"}, []string{"a\r\n"}},
		"CR ends no line":     {[]string{lf + "a\r.\rb\n.\rc\n.\n"}, []string{"a . b\r\n c\r\n"}},
		"gone before the end": {[]string{toData + "a\n."}, nil},
	} {
		for _, size := range []int{1, 2, 3, 1000} {
			if replies, got := oldDevice(t, size, c.parts...); !slices.Equal(got, c.want) {
				t.Errorf("%s, in pieces of %d: got %q, want %q\n%s", name, size, got, c.want, replies)
			}
		}
	}
}

// A mail server among the devices passes on a stranger's text. Whatever the text holds, and even if
// the stranger can make that server pause, no second transaction begins.
func TestNothingIsSmuggledPastBareLineFeeds(t *testing.T) {
	ends := []string{"\r\n", "\n", "\r", "\n\r", "\x00\n", "\r\x00\n", "\n\x00", "\x00", "\x85"}
	for _, before := range ends {
		for _, after := range ends {
			if before == "\r\n" && after == "\r\n" {
				continue
			}
			first := toData + "text" + before + "." + after
			rest := injected + ".\r\nQUIT\r\n"
			for name, parts := range map[string][]string{"at once": {first + rest}, "with a pause": {first, "RSET\r\n" + rest}} {
				replies, accepted := oldDevice(t, 7, parts...)
				if len(accepted) != 1 || strings.Contains(replies, "smuggled") {
					t.Fatalf("%q %s: accepted %q\n%s", before+"."+after, name, accepted, replies)
				}
				if strings.ContainsAny(strings.ReplaceAll(accepted[0], "\r\n", ""), "\r\n\x00") {
					t.Errorf("%q %s: stored %q", before+"."+after, name, accepted[0])
				}
				if len(parts) == 1 && !strings.HasSuffix(accepted[0], injected) {
					t.Errorf("%q: the message was cut to %q", before+"."+after, accepted[0])
				}
			}
		}
	}
}

// Whatever a client sends that stuffs the dots after CRLF, one message with clean line ends comes of it.
func FuzzBareLineFeeds(f *testing.F) {
	f.Add("a\n.\n"+injected, uint8(3))
	f.Add(".\n\r\n.\r\r\n\n.\r", uint8(0))
	f.Fuzz(func(t *testing.T, text string, size uint8) {
		stuffed := strings.ReplaceAll("\r\n"+text, "\r\n.", "\r\n..")
		replies, accepted := oldDevice(t, int(size)+1, toData+stuffed+"\r\n.\r\nQUIT\r\n")
		if len(accepted) != 1 || strings.Count(replies, "\r\n354 ") != 1 || strings.ContainsAny(strings.ReplaceAll(accepted[0], "\r\n", ""), "\r\n") {
			t.Errorf("accepted %q\n%s", accepted, replies)
		}
	})
}
