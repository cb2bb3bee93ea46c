// Package miltertest plays a mail filter packet by packet, without the library of the client.
package miltertest

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync"
	"time"
)

// Answers that are no packets.
const (
	Hang  = "hang"  // says nothing
	Close = "close" // hangs up
	Sleep = "sleep" // for 20 seconds
	Raw   = "raw"   // what follows is sent as it is
)

// Script has the answers to commands, by how these begin; the longest match holds. A packet is
// written as its letter and its data, with "|" for NUL. Without a match the answer is "continue".
type Script map[string][]string

// Filter follows a script.
type Filter struct {
	mu     sync.Mutex
	script Script
	heard  []string
	conns  []net.Conn
}

// Number is n as packets have it.
func Number(n uint32) string { return string(binary.BigEndian.AppendUint32(nil, n)) }

// Options is a filter's side of the negotiation, with all actions.
func Options(version, steps uint32) string {
	return "O" + Number(version) + Number(0x1ff) + Number(steps)
}

func (f *Filter) Follow(s Script) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.script = s
}

// Heard gives the commands so far, each on a line.
func (f *Filter) Heard() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Join(f.heard, "\n")
}

// Restart closes all connections.
func (f *Filter) Restart() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.conns {
		c.Close()
	}
}

// Dial gives a connection in memory.
func (f *Filter) Dial(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.conns = append(f.conns, ours)
	go f.serve(ours)
	return theirs, nil
}

func (f *Filter) serve(c net.Conn) {
	defer c.Close()
	for {
		var size uint32
		if binary.Read(c, binary.BigEndian, &size) != nil || size > 1<<16 { // as libmilter
			return
		}
		command := make([]byte, size)
		if _, err := io.ReadFull(c, command); err != nil {
			return
		}
		for _, a := range f.answers(strings.ReplaceAll(string(command), "\x00", "|")) {
			if !say(c, a) {
				return
			}
		}
	}
}

func say(c net.Conn, answer string) bool {
	var err error
	switch {
	case answer == Hang:
	case answer == Close:
		return false
	case answer == Sleep:
		time.Sleep(20 * time.Second)
	case strings.HasPrefix(answer, Raw):
		_, err = io.WriteString(c, answer[len(Raw):])
	default:
		_, err = io.WriteString(c, Number(uint32(len(answer)))+strings.ReplaceAll(answer, "|", "\x00"))
	}
	return err == nil
}

func (f *Filter) answers(command string) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	answers := []string{"c"}
	longest := 0
	switch command[0] {
	case 'O':
		command = "O"
		answers = []string{Options(6, 0)}
	case 'D', 'A', 'Q':
		answers = nil
	}
	f.heard = append(f.heard, command)
	for prefix, a := range f.script {
		if strings.HasPrefix(command, prefix) && len(prefix) > longest {
			answers = a
			longest = len(prefix)
		}
	}
	return answers
}
