package deliver

import (
	"bufio"
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/postroad/postroad/node/mail"
)

// keeper is a node that breaks each connection after so many octets of content.
type keeper struct {
	after         int64
	forgets       func(connection int) bool
	rcpt          string
	part, digests string
	crossed       int64
	connections   int
}

func (k *keeper) serve(c net.Conn) {
	defer c.Close()
	if k.connections++; k.forgets(k.connections) {
		k.part = ""
	}
	in, replies, offset := bufio.NewReader(c), make(chan string, 8), 0
	defer close(replies)
	go func() {
		for r := range replies {
			fmt.Fprint(c, r, "\r\n")
		}
	}()
	for {
		line, err := in.ReadString('\n')
		if err != nil {
			return
		}
		var size int64
		switch verb := strings.Fields(line); {
		case verb[0] == "RCPT":
			replies <- k.rcpt
		case verb[0] == "XCHECKPOINT" && len(verb) == 1:
			replies <- fmt.Sprint("250 2.0.0 ", len(k.part), " octets are here")
		case verb[0] == "XCHECKPOINT":
			fmt.Sscan(verb[1], &offset)
			k.digests = verb[2]
			replies <- "250 2.0.0 go on"
		case verb[0] == "BDAT":
			fmt.Sscan(verb[1], &size)
			rest, _ := io.ReadAll(io.LimitReader(in, min(size, k.after)))
			k.part, k.crossed = k.part[:offset]+string(rest), k.crossed+int64(len(rest))
			if size > k.after {
				return
			}
			fallthrough
		default:
			replies <- "250 2.0.0 ok"
		}
	}
}

func TestALongTransferGoesOnOverNewConnections(t *testing.T) {
	content := strings.Repeat("0123456789abcdef\r\n", 60_000)
	never := func(int) bool { return false }
	for name, c := range map[string]struct {
		keeper      keeper
		want        string
		connections int
		crossed     int
	}{
		"ten breaks":              {keeper{after: 100_000, forgets: never}, "delivered 2.0.0", 11, len(content)},
		"the part is lost once":   {keeper{after: 100_000, forgets: func(n int) bool { return n == 9 }}, "delivered 2.0.0", 19, len(content) + 800_000},
		"no part is ever kept":    {keeper{after: 100_000, forgets: func(int) bool { return true }}, "deferred 4.4.2", 1 + fruitlessTries, 400_000},
		"the part is always lost": {keeper{after: 100_000, forgets: func(n int) bool { return n%2 == 1 }}, "deferred 4.4.2", 9, 900_000},
		"the recipient must wait": {keeper{after: 100_000, forgets: never, rcpt: "452 4.3.1 full"}, "deferred 4.3.1", 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k, a, m := c.keeper, New(Options{Hostname: "me.example"}), message(content, "u@x.example")
				if k.rcpt == "" {
					k.rcpt = "250 2.1.5 ok"
				}
				m.Long = true
				feed := newFeed(t, m)
				for carry, first := []*delivery(nil), true; first || len(carry) > 0; first = false {
					ours, theirs := net.Pipe()
					go k.serve(theirs)
					p := newPeer(nodeHop(), endpoint{}, ours, nodeTimeouts, a.record(t.Context(), &Settings{}, nodeHop(), endpoint{}))
					p.node, p.ext = true, extensions{pipelining: true, chunking: true, checkpoint: true}
					carry, _ = a.runSession(t.Context(), p, feed, carry)
					synctest.Wait()
				}
				feed.expect(map[string]string{"u@x.example": c.want})
				if k.connections != c.connections || k.crossed != int64(c.crossed) {
					t.Errorf("%d octets over %d connections, want %d over %d", k.crossed, k.connections, c.crossed, c.connections)
				}
				digest := fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
				if feed.got["u@x.example"].Result == mail.Delivered && (k.part != content || k.digests != digest) {
					t.Error("the content or its digest has changed")
				}
			})
		})
	}
}
