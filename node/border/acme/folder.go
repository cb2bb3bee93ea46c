package acme

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	acmev1 "github.com/postroad/postroad/proto/postroad/acme/v1"
	"github.com/postroad/postroad/store/safefile"
)

// folder is the folder of one host name.
type folder string

func (f folder) certificateFile() string { return filepath.Join(string(f), "certificate.pem") }
func (f folder) attemptFile() string     { return filepath.Join(string(f), "attempt.json") }

// certificate returns nil if there is none yet. The file's first line has the origin as JSON, which
// readers of PEM skip. So one write replaces origin, key and chain, and other programs can use the file.
func (f folder) certificate(name string) (*certificate, error) {
	text, err := os.ReadFile(f.certificateFile())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	m := new(acmev1.Certificate)
	origin, rest, _ := bytes.Cut(text, []byte("\n"))
	if (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(origin, m) != nil { // its error may quote the key
		return nil, fmt.Errorf("%s is damaged", f.certificateFile())
	}
	m.Pem = string(rest)
	c, err := parseCertificate(name, m)
	if err != nil {
		return nil, fmt.Errorf("%s is damaged: %w", f.certificateFile(), err)
	}
	return c, nil
}

func (f folder) saveCertificate(c *certificate) error {
	origin := proto.CloneOf(c.Certificate)
	origin.Pem = ""
	text, err := protojson.Marshal(origin)
	if err != nil {
		return err
	}
	return f.write(f.certificateFile(), fmt.Appendf(text, "\n%s", c.Pem))
}

// attempt is the record of the latest order. It is on disk before the order begins, so that a node
// that restarts again and again stays within the authority's rate limits.
type attempt struct {
	// Settings is a digest of the settings of the order. Other settings may be tried at once.
	Settings string `json:"settings"`
	// Failures counts the orders that have failed in a row.
	Failures int       `json:"failures"`
	Problem  *Problem  `json:"problem,omitempty"`
	Next     time.Time `json:"next"`
	// Saved is when the record was written. It lies in the future if the clock was ahead then.
	Saved time.Time `json:"saved,omitzero"`
}

// attempt reads the file anew each time, because an administrator removes it to end the wait.
func (f folder) attempt() (a attempt) {
	if text, err := os.ReadFile(f.attemptFile()); err != nil || json.Unmarshal(text, &a) != nil {
		return attempt{}
	}
	if time.Until(a.Saved) > time.Hour { // the certificate might expire before that date comes
		a.Next = time.Time{}
	}
	return a
}

func (f folder) saveAttempt(a attempt) error {
	a.Saved = time.Now()
	text, err := json.MarshalIndent(a, "", "  ")
	if err != nil {
		return err
	}
	return f.write(f.attemptFile(), text)
}

func (f folder) write(path string, text []byte) error {
	if err := safefile.MakeFolder(string(f), 0o700); err != nil {
		return err
	}
	return safefile.Write(path, text, 0o600)
}

// backoff is the wait after so many failures in a row. It allows four orders in the first hour;
// Let's Encrypt allows five that fail.
func backoff(failures int) time.Duration {
	steps := []time.Duration{time.Minute, 5 * time.Minute, 25 * time.Minute, 2 * time.Hour, 6 * time.Hour}
	return steps[min(max(failures, 1), len(steps))-1]
}
