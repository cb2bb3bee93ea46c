package spool

import (
	"bytes"
	"encoding/binary"
	"fmt"
)

// The first octet of a key says what it is; see the package documentation.
const (
	tagMeta       = 0x00 // facts about the spool itself
	tagBody       = 'b'  // body, chunk number
	tagMessage    = 'm'  // message, then one of the kinds below
	tagOpenBody   = 'o'  // body: in format 1, a body with chunks on disk and no envelope yet
	tagQueue      = 'q'  // queue, due, message
	tagReference  = 'r'  // body, message: one for each envelope of a shared body
	tagSubmitted  = 's'  // message
	tagQuarantine = 'x'  // message: it is in quarantine
)

// Kinds of message keys.
const (
	kindEnvelope = 'e'
	kindOutcome  = 'o' // target
	kindPlan     = 'p'
	kindEntry    = 'q' // due, queue: the message's own record of a queue entry
)

// keyEpoch counts how often the spool was opened; see bodyID.
const keyEpoch = "\x00epoch"

// keyControl holds the administrator's standing actions on queues; see SetControl.
const keyControl = "\x00control"

// keyControlLost is set when a repair has lost the value of keyControl; see repair_keys.go.
const keyControlLost = "\x00controllost"

// keyOrphans, followed by a message ID, flags that there may be orphaned bodies (orphans.go).
const keyOrphans = "\x00reclaim"

// bodyID consists of the epoch in which a body was begun and a sequence number. IDs are therefore
// never reused, and bodies are written in key order.
type bodyID [12]byte

func newBodyID(epoch uint32, n uint64) bodyID {
	var b bodyID
	binary.BigEndian.PutUint32(b[:4], epoch)
	binary.BigEndian.PutUint64(b[4:], n)
	return b
}

func appendChunkKey(k []byte, b bodyID, chunk uint32) []byte {
	return binary.BigEndian.AppendUint32(append(append(k, tagBody), b[:]...), chunk)
}

func parseChunkKey(k []byte) (chunk uint32, err error) {
	const head = 1 + len(bodyID{})
	if len(k) != head+4 || k[0] != tagBody {
		return 0, badKey(k)
	}
	return binary.BigEndian.Uint32(k[head:]), nil
}

func appendOpenBodyKey(k []byte, b bodyID) []byte {
	return append(append(k, tagOpenBody), b[:]...)
}

func parseOpenBodyKey(k []byte) (b bodyID, err error) {
	if len(k) != 1+len(b) || k[0] != tagOpenBody {
		return b, badKey(k)
	}
	copy(b[:], k[1:])
	return b, nil
}

func appendReferenceKey(k []byte, b bodyID, id ID) []byte {
	return append(append(append(k, tagReference), b[:]...), id[:]...)
}

func appendSubmittedKey(k []byte, id ID) []byte {
	return append(append(k, tagSubmitted), id[:]...)
}

func parseSubmittedKey(k []byte) (id ID, err error) {
	if len(k) != 1+len(id) || k[0] != tagSubmitted {
		return id, badKey(k)
	}
	copy(id[:], k[1:])
	return id, nil
}

// appendMessagePrefix begins every key of a message.
func appendMessagePrefix(k []byte, id ID) []byte {
	return append(append(k, tagMessage), id[:]...)
}

func appendMessageKey(k []byte, id ID, kind byte) []byte {
	return append(appendMessagePrefix(k, id), kind)
}

func appendOutcomeKey(k []byte, id ID, target uint32) []byte {
	return binary.BigEndian.AppendUint32(appendMessageKey(k, id, kindOutcome), target)
}

func appendEntryKey(k []byte, id ID, e entryKey) []byte {
	k = binary.BigEndian.AppendUint64(appendMessageKey(k, id, kindEntry), uint64(e.due))
	return append(k, e.queue...)
}

// messageKey is a parsed key of tagMessage.
type messageKey struct {
	id     ID
	kind   byte
	target uint32   // kindOutcome
	entry  entryKey // kindEntry
}

func parseMessageKey(k []byte) (m messageKey, err error) {
	const head = 1 + len(m.id) + 1
	if len(k) < head || k[0] != tagMessage {
		return m, badKey(k)
	}
	copy(m.id[:], k[1:])
	m.kind = k[head-1]
	rest := k[head:]
	switch {
	case (m.kind == kindEnvelope || m.kind == kindPlan) && len(rest) == 0:
	case m.kind == kindOutcome && len(rest) == 4:
		m.target = binary.BigEndian.Uint32(rest)
	case m.kind == kindEntry && len(rest) > 8:
		m.entry = entryKey{queue: string(rest[8:]), due: int64(binary.BigEndian.Uint64(rest))}
		if m.entry.due < 0 {
			return m, badKey(k)
		}
	default:
		return m, badKey(k)
	}
	return m, nil
}

// A queue's name is in the middle of a key, so it is terminated by 0x00 0x01, and a 0x00 within it is
// escaped as 0x00 0xff. Keys then sort by name, and the keys of different queues never interleave.
const (
	queueEnd    = 0x01
	queueAfter  = 0x02 // sorts after all keys of the queue
	queueEscape = 0xff
)

func appendQueueName(k []byte, queue string, end byte) []byte {
	k = append(k, tagQueue)
	for i := range len(queue) {
		k = append(k, queue[i])
		if queue[i] == 0 {
			k = append(k, queueEscape)
		}
	}
	return append(k, 0, end)
}

func appendQueueKey(k []byte, queue string, due int64, id ID) []byte {
	k = appendQueueName(k, queue, queueEnd)
	return append(binary.BigEndian.AppendUint64(k, uint64(due)), id[:]...)
}

func parseQueueKey(k []byte) (queue string, p Position, err error) {
	const tail = 8 + len(p.ID)
	if len(k) == 0 || k[0] != tagQueue {
		return "", p, badKey(k)
	}
	name, rest, ok := cutQueueName(k[1:])
	if !ok || len(name) == 0 || len(rest) != tail {
		return "", p, badKey(k)
	}
	p.Due = int64(binary.BigEndian.Uint64(rest))
	copy(p.ID[:], rest[8:])
	if p.Due < 0 {
		return "", p, badKey(k)
	}
	return string(name), p, nil
}

func cutQueueName(k []byte) (name, rest []byte, ok bool) {
	first := true
	for {
		i := bytes.IndexByte(k, 0)
		if i < 0 || i+1 == len(k) {
			return nil, nil, false
		}
		switch k[i+1] {
		case queueEnd:
			if first {
				return k[:i], k[i+2:], true // usual: nothing escaped, nothing copied
			}
			return append(name, k[:i]...), k[i+2:], true
		case queueEscape:
			name = append(name, k[:i+1]...)
			first = false
			k = k[i+2:]
		default:
			return nil, nil, false
		}
	}
}

func badKey(k []byte) error { return fmt.Errorf("%w: key %x is none of this format", ErrCorrupt, k) }

// stored is the location and size of a body, as recorded with its envelope.
type stored struct {
	id     bodyID
	size   int64  // octets
	chunks uint32 // all but the last are chunkSize octets long
	shared bool   // other messages use the body too; the reference keys list them
	file   uint64 // number of the body's file; 0: its chunks are in the store
}

const (
	recordHead = 1 + len(bodyID{}) + 4 + 8
	flagShared = 1
	flagFile   = 2
)

// appendEnvelope writes the value of an envelope key: flags, body, chunks,
// size, the file if there is one, then the caller's octets.
func appendEnvelope(v []byte, s stored, envelope []byte) []byte {
	var flags byte
	if s.shared {
		flags |= flagShared
	}
	if s.file != 0 {
		flags |= flagFile
	}
	v = append(append(v, flags), s.id[:]...)
	v = binary.BigEndian.AppendUint32(v, s.chunks)
	v = binary.BigEndian.AppendUint64(v, uint64(s.size))
	if s.file != 0 {
		v = binary.BigEndian.AppendUint64(v, s.file)
	}
	return append(v, envelope...)
}

// head is the length of an envelope's value before the caller's octets.
func (s stored) head() int {
	if s.file != 0 {
		return recordHead + 8
	}
	return recordHead
}

func parseEnvelope(v []byte) (s stored, envelope []byte, err error) {
	if len(v) < recordHead || v[0]&^(flagShared|flagFile) != 0 {
		return s, nil, fmt.Errorf("%w: an envelope record of %d octets", ErrCorrupt, len(v))
	}
	s.shared = v[0]&flagShared != 0
	copy(s.id[:], v[1:])
	s.chunks = binary.BigEndian.Uint32(v[13:])
	s.size = int64(binary.BigEndian.Uint64(v[17:]))
	if s.size < 0 || int64(s.chunks) != chunksOf(s.size) {
		return s, nil, fmt.Errorf("%w: an envelope record with %d octets of body in %d chunks", ErrCorrupt, s.size, s.chunks)
	}
	hasFile := v[0]&flagFile != 0
	v = v[recordHead:]
	if hasFile {
		if len(v) < 8 {
			return s, nil, fmt.Errorf("%w: an envelope record that ends in the number of a file", ErrCorrupt)
		}
		s.file = binary.BigEndian.Uint64(v)
		v = v[8:]
	}
	if hasFile && (s.file == 0 || s.chunks < 2) {
		return s, nil, fmt.Errorf("%w: an envelope record with file %d for %d chunks", ErrCorrupt, s.file, s.chunks)
	}
	return s, v, nil
}

// chunksOf is the number of chunks of a body. An empty body has none.
func chunksOf(size int64) int64 { return size/chunkSize + min(size%chunkSize, 1) }
