package gossip

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/linkstate"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	"github.com/postroad/postroad/store/safefile"
)

// The state file: a line that names the format, eight bytes of Unix
// milliseconds, four bytes of CRC-32C over what follows, and the records as
// postroad.linkstate.v1.Records. Numbers are big endian.
const stateFormat = "postroad link state 1\n"

const stateHeader = len(stateFormat) + 8 + 4

// state is what a file holds: the table, and when it was the newest known.
type state struct {
	at          time.Time
	records     []*linkstate.Record
	waiting     []*linkstatev1.WaitingMail
	checkpoints []*linkstatev1.Checkpoint
}

func encodeState(s state) ([]byte, error) {
	all := encodeRecords(s.records)
	all.Waiting = s.waiting
	all.Checkpoints = s.checkpoints
	body, err := proto.Marshal(all)
	if err != nil {
		return nil, err
	}
	b := make([]byte, 0, stateHeader+len(body))
	b = append(b, stateFormat...)
	b = binary.BigEndian.AppendUint64(b, uint64(s.at.UnixMilli()))
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
	return append(b, body...), nil
}

func decodeState(b []byte) (state, error) {
	if !bytes.HasPrefix(b, []byte(stateFormat)) || len(b) < stateHeader {
		return state{}, fmt.Errorf("does not begin with %q; it is no link state file, or one of a newer version", stateFormat)
	}
	head, body := b[len(stateFormat):stateHeader], b[stateHeader:]
	if crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)) != binary.BigEndian.Uint32(head[8:]) {
		return state{}, errors.New("checksum differs: the file is damaged")
	}
	var p linkstatev1.Records
	if err := proto.Unmarshal(body, &p); err != nil {
		return state{}, err
	}
	records, err := decodeRecords(&p)
	return state{time.UnixMilli(int64(binary.BigEndian.Uint64(head))), records, p.GetWaiting(), p.GetCheckpoints()}, err
}

func loadState(path string) (state, error) {
	if path == "" {
		return state{}, nil
	}
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return state{}, nil
	}
	if err != nil {
		return state{}, err
	}
	s, err := decodeState(b)
	if err != nil {
		return state{}, err
	}
	return s, nil
}

// setAside keeps a file that could not be read, for whoever wants to know why.
func setAside(path string) error { return os.Rename(path, path+".damaged") }

// saveState replaces the file in one step.
func saveState(path string, s state) error {
	b, err := encodeState(s)
	if err != nil {
		return err
	}
	return safefile.Write(path, b, 0o600)
}

const (
	// saveAtLeast confirms the age of a table that does not change.
	saveAtLeast = 10 * time.Minute
	// saveSpools is how late what is known of neighbours' mail may be saved: it changes all the time.
	saveSpools = time.Minute
)

// saveSpacing joins changes that come together into one write. Both the file and the number of changes grow with the
// servers, and a node that crashes gets the newer records from its neighbours.
func saveSpacing(servers int) time.Duration {
	return min(max(time.Duration(servers)*50*time.Millisecond, time.Second), 10*time.Second)
}

func (r *Runner) persistLoop(ctx context.Context) {
	if r.conf.StatePath == "" {
		return
	}
	confirm := time.NewTicker(saveAtLeast)
	defer confirm.Stop()
	spools := time.NewTicker(saveSpools)
	defer spools.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.persist:
		case <-confirm.C:
		case <-spools.C:
			if !r.spools.unsaved() && !r.checkpoints.unsaved() {
				continue
			}
		}
		if err := r.save(); err != nil {
			r.log.Warn("linkstate_save_failed", zap.String("path", r.conf.StatePath), zap.Error(err))
		}
		pace.Sleep(ctx, saveSpacing(r.Table().Len()))
	}
}

func (r *Runner) save() error {
	if r.conf.StatePath == "" {
		return nil
	}
	r.mu.Lock()
	exists := r.addresses
	r.mu.Unlock()
	if err := saveState(r.conf.StatePath, state{r.conf.Now(), r.Table().All(), r.spools.saving(exists), r.checkpoints.saving(exists)}); err != nil {
		return fmt.Errorf("saving link state: %w", err)
	}
	return nil
}
