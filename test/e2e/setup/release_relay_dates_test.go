//go:build integration

package setup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"google.golang.org/protobuf/proto"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/spool"
	"github.com/postroad/postroad/test/e2e/harness"
)

// redateRequests moves the spool's notes of API requests to today, because a node forgets an idempotency key after two days.
func (c *contained) redateRequests() {
	c.t.Helper()
	folder := c.path(volume + "/spool")
	s, err := spool.Open(folder, spool.Options{})
	harness.Must(c.t, err)
	day := regexp.MustCompile(`^i\d{8}`)
	var removals, moved []spool.Note
	harness.Must(c.t, s.Notes(func(n spool.Note) {
		if day.MatchString(n.Key) {
			removals = append(removals, spool.Note{Key: n.Key})
			moved = append(moved, spool.Note{Key: day.ReplaceAllString(n.Key, "i"+time.Now().UTC().Format("20060102")), Value: []byte(string(n.Value))})
		}
	}))
	harness.Must(c.t, errors.Join(s.SetNotes(removals...), s.SetNotes(moved...), s.Close()))
	harness.Must(c.t, filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Chown(path, postroad, postroad))
	}))
}

// redateUsage moves the mail that counts against a daily limit to the present moment.
func (c *contained) redateUsage() {
	const file = volume + "/providers"
	c.write(file, regexp.MustCompile(`"At":\d{13}`).ReplaceAllString(c.read(file), fmt.Sprint(`"At":`, time.Now().UnixMilli())))
}

// redateSessions moves the clients' last sessions to the present moment, because a node forgets them after 30 days.
func (c *contained) redateSessions() {
	c.t.Helper()
	const file = volume + "/device-records"
	var records trackingv1.GetDeviceRecordsResponse
	harness.Must(c.t, proto.Unmarshal([]byte(c.read(file))[crc32.Size:], &records))
	if len(records.Sessions) == 0 {
		return
	}
	now := time.Now().Unix()
	for _, s := range records.Sessions {
		s.LastUnix = now
		for _, r := range s.Recipients {
			r.LastUnix, r.SinceUnix = now, now
		}
	}
	// The review assumes a session for a recent sender, which would hide the loss of the real ones.
	for _, s := range records.Senders {
		s.Sent.LastUnix = time.Now().AddDate(0, 0, -31).Unix()
	}
	body, err := proto.Marshal(&records)
	harness.Must(c.t, err)
	c.write(file, string(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(body)))+string(body))
}
