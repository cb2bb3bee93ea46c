package devices

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/pace"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/safefile"
)

const (
	// saveEvery is how many counts a crash can lose. News that decides about silence waits only for saveSoon.
	saveEvery = 5 * time.Minute
	saveSoon  = 2 * time.Second
	// longestAbsence is the longest time without a save that leaves the records whole. After a longer
	// one, the file may come from a backup, or devices may have tried the node in vain.
	longestAbsence = 7 * day
)

// Open returns a Recorder that continues the records in a file. If the file is missing or damaged,
// the records begin anew, so no device is called silent for 90 days.
func Open(path string, log *zap.Logger, now time.Time) *Recorder {
	r := &Recorder{
		path: path, log: log, wake: make(chan struct{}, 1),
		senders: map[netip.Addr]*trackingv1.SenderRecord{}, refused: map[netip.Addr]*trackingv1.RefusedClient{},
		apiKeys: map[string]*trackingv1.APIKeyUse{}, distrusting: map[attempt]*trackingv1.RefusedClient{},
		turnedAway: map[netip.Addr]*trackingv1.RefusedClient{}, newcomers: map[netip.Addr]*trackingv1.RefusedClient{},
	}
	r.sessions = newSessionTables()
	b, err := os.ReadFile(path)
	if err == nil {
		err = r.load(b)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("device_records_lost", zap.String("file", path), zap.Error(err))
	}
	r.age(now.Unix())
	return r
}

// load reads a checksum and the records. Protobuf alone would take a file that was cut short for whole.
func (r *Recorder) load(b []byte) error {
	if len(b) < crc32.Size || binary.BigEndian.Uint32(b) != crc32.ChecksumIEEE(b[crc32.Size:]) {
		return errors.New("the checksum is wrong")
	}
	var file trackingv1.GetDeviceRecordsResponse
	if err := proto.Unmarshal(b[crc32.Size:], &file); err != nil {
		return err
	}
	for _, s := range file.Senders {
		if ip, err := netip.ParseAddr(s.Address); err == nil {
			r.senders[ip] = s
		}
	}
	for _, c := range file.Refused {
		if ip, err := netip.ParseAddr(c.Address); err == nil {
			r.refused[ip] = c
		}
	}
	for _, c := range file.Distrusting {
		if ip, err := netip.ParseAddr(c.Address); err == nil {
			r.distrusting[attempt{ip, c.VirtualServer, c.AtApi}] = c
		}
	}
	r.sessions.load(file.Sessions)
	for _, c := range file.TurnedAway {
		if ip, err := netip.ParseAddr(c.Address); err == nil && len(r.sessions.at(ip, c.LastUnix)) > 0 {
			r.turnedAway[ip] = c
		} else if err == nil {
			r.newcomers[ip] = c
		}
	}
	maps.Copy(r.apiKeys, file.ApiKeys)
	r.since = file.RecordedSinceUnix
	r.servers = file.Servers
	r.forgotten = file.ForgottenUntilUnix
	r.saved = file.SavedUnix
	return nil
}

// age drops old records, and notices an absence or a jump of the clock.
func (r *Recorder) age(now int64) {
	maps.DeleteFunc(r.senders, func(_ netip.Addr, s *trackingv1.SenderRecord) bool { return now-s.GetSent().GetLastUnix() > senderLife })
	maps.DeleteFunc(r.refused, func(_ netip.Addr, c *trackingv1.RefusedClient) bool { return now-c.LastUnix > refusalLife })
	maps.DeleteFunc(r.distrusting, func(_ attempt, c *trackingv1.RefusedClient) bool { return now-c.LastUnix > refusalLife })
	hasGivenUp := func(_ netip.Addr, c *trackingv1.RefusedClient) bool { return now-c.LastUnix >= givenUpAfter }
	maps.DeleteFunc(r.turnedAway, hasGivenUp)
	maps.DeleteFunc(r.newcomers, hasGivenUp)
	r.sessions.age(now)
	if r.saved != 0 && now-r.saved > longestAbsence {
		r.forgotten = max(r.forgotten, now)
	}
}

// Run saves the records from time to time, and a last time when ctx ends.
func (r *Recorder) Run(ctx context.Context) error {
	for failing := false; ctx.Err() == nil; {
		if pace.Doze(ctx, saveEvery, r.wake) {
			pace.Sleep(ctx, saveSoon)
		}
		failing = r.saveOrLog(failing)
	}
	r.saveOrLog(true)
	return nil
}

// saveOrLog logs only the first of a run of failures.
func (r *Recorder) saveOrLog(failing bool) bool {
	err := r.save(time.Now())
	if err != nil && !failing {
		r.log.Warn("device_records_not_saved", zap.String("file", r.path), zap.Error(err))
	}
	return err != nil
}

// save writes the file if something has changed, and else once a day, to show that the node was there.
func (r *Recorder) save(now time.Time) error {
	r.mu.Lock()
	if !r.changed && now.Unix()/day == r.saved/day {
		r.mu.Unlock()
		return nil
	}
	r.age(now.Unix())
	file := r.records(func(s *trackingv1.SenderRecord) *trackingv1.SenderRecord {
		return &trackingv1.SenderRecord{Address: s.Address, Sent: s.Sent, DailyMessages: slices.Clone(s.DailyMessages), DailyBytes: slices.Clone(s.DailyBytes)}
	})
	file.Distrusting = slices.Collect(maps.Values(r.distrusting))
	file.TurnedAway = r.allTurnedAway()
	file.Sessions = slices.Concat(r.sessions.all()...)
	r.saved = now.Unix()
	r.changed = false
	file.SavedUnix, file.Servers = r.saved, r.servers
	r.mu.Unlock()

	b, err := proto.MarshalOptions{}.MarshalAppend(make([]byte, crc32.Size), file)
	if err == nil {
		binary.BigEndian.PutUint32(b, crc32.ChecksumIEEE(b[crc32.Size:]))
		err = safefile.Write(r.path, b, 0o600)
	}
	if err != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.changed = true
	}
	return err
}
