package local

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
)

// dropEnvelope is the file NAME.json beside the content NAME.eml in a drop
// directory.
type dropEnvelope struct {
	ID         string          `json:"id"`
	MessageID  string          `json:"message_id,omitempty"`
	Received   time.Time       `json:"received"`
	Sender     string          `json:"sender"` // "" for reports
	Recipients []dropRecipient `json:"recipients"`
	EnvelopeID string          `json:"envelope_id,omitempty"`
	Return     string          `json:"return,omitempty"`
	Priority   string          `json:"priority"`
	Content    string          `json:"content"` // the name of the content file
}

type dropRecipient struct {
	Type     string `json:"type"`
	Address  string `json:"address"`
	Original string `json:"original,omitempty"`
	Notify   string `json:"notify,omitempty"`
}

// Drop leaves a message in the hop's drop directory. A gateway takes a message as soon as its
// envelope file is there, so the content is written, synced and renamed first, and the envelope
// last. A repeated delivery replaces both files.
func (s *Store) Drop(hop mail.Hop, t *mail.Transaction) []mail.Outcome {
	o := mail.Outcome{Result: mail.Delivered, Status: mail.StatusOK, Text: "left in the drop directory", Remote: hop.ConnectorName}
	if err := s.drop(hop.Options.Directory, t); err != nil {
		o = storeFailed(err)
		s.log.Warn("drop_failed", zap.Stringer("id", t.Envelope.ID), zap.String("connector", hop.ConnectorName), zap.Error(err))
	}
	// Whether the gateway sends reports of its own is unknown.
	o.Relayed = o.Result == mail.Delivered
	o.At = s.opts.Clock()
	return slices.Repeat([]mail.Outcome{o}, len(t.Targets))
}

func (s *Store) drop(dir string, t *mail.Transaction) error {
	if dir == "" {
		return fmt.Errorf("the connector names no drop directory")
	}
	_, known := s.made.Load(dir)
	if _, err := os.Stat(dir); err != nil || !known {
		if err := makeFolder(s.disk, dir); err != nil {
			return err
		}
		s.made.Store(dir, struct{}{})
	}
	name := dropName(t)
	env, err := json.MarshalIndent(describe(t, name+".eml"), "", "  ")
	if err != nil {
		return err
	}
	content, err := t.Content.Open()
	if err != nil {
		return err
	}
	defer func() { _ = content.Close() }()
	if err := s.dropFile(filepath.Join(dir, name+".eml"), content); err != nil {
		return err
	}
	// The content's name must reach the disk before the envelope's.
	if err := s.disk.SyncFolder(dir); err != nil {
		return err
	}
	if err := s.dropFile(filepath.Join(dir, name+".json"), bytes.NewReader(append(env, '\n'))); err != nil {
		return err
	}
	return s.disk.SyncFolder(dir)
}

// dropName is the same for a repeated delivery and differs for other recipients
// of the message, which come in transactions of their own.
func dropName(t *mail.Transaction) string {
	h := fnv.New64a()
	for i := range t.Targets {
		_, _ = io.WriteString(h, t.Targets[i].Foreign+"\x00"+t.Targets[i].Address.String()+"\x00")
	}
	return fmt.Sprintf("%s-%016x", t.Envelope.ID, h.Sum64())
}

func describe(t *mail.Transaction, content string) dropEnvelope {
	env := t.Envelope
	d := dropEnvelope{
		ID: env.ID.String(), MessageID: env.MessageID, Received: env.Received.UTC(), Sender: env.From.String(),
		EnvelopeID: env.EnvelopeID, Return: env.Return, Priority: env.Priority.String(), Content: content,
	}
	for i := range t.Targets {
		target := &t.Targets[i]
		r := dropRecipient{Type: "SMTP", Address: target.Address.String(), Original: target.Original}
		if target.Foreign != "" {
			r.Type, r.Address = mail.AddressType(target.Foreign)
		}
		if target.Notify != 0 {
			r.Notify = string(target.Notify.Append(nil))
		}
		d.Recipients = append(d.Recipients, r)
	}
	return d
}

// dropFile writes a file whole or not at all.
func (s *Store) dropFile(path string, content io.Reader) error {
	tmp := path + ".tmp"
	_ = os.Remove(tmp) // a leftover of a crash, or a link that must not be written through
	f, err := os.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if _, err = io.Copy(f, content); err == nil {
		err = s.disk.Sync(f)
	}
	cerr := f.Close()
	if err == nil {
		err = cerr
	}
	if err == nil {
		err = s.disk.Rename(tmp, path)
	}
	if err != nil {
		_ = os.Remove(tmp)
	}
	return err
}
