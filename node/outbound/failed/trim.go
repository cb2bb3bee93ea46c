package failed

import (
	"slices"
	"time"

	"go.uber.org/zap"
)

// clockPatience is how long a jump of the clock does not count towards the age of messages.
const clockPatience = 24 * time.Hour

// trim deletes the messages that exceed the limits, in the order in which they failed, and makes room
// for one that needs so many bytes. It returns false, and deletes nothing, if that one cannot fit.
func (s *Store) trim(need int64) bool {
	s.trimming.Lock()
	defer s.trimming.Unlock()
	limits := s.limits()
	now := s.now()
	doubted := max(s.clock.Jump(now, clockPatience), 0)
	expiry := now.Add(-doubted - limits.MaxAge).UnixMilli()
	s.mu.Lock()
	bytes := s.bytes + need
	count := len(s.index) + 1
	room := limits.room(s.bytes)
	most := MaxMessages
	var oldest []entry
	switch {
	case need > 0 && need > room:
	case bytes > room || count > most:
		// Freeing a twentieth more spares the next messages the sorting.
		room, most = room-room/20, most-most/20
		oldest = slices.Clone(s.index)
	case need == 0:
		for _, e := range s.index {
			if e.failed <= expiry {
				oldest = append(oldest, e)
			}
		}
	}
	s.mu.Unlock()
	slices.SortFunc(oldest, byFailure)
	early := 0
	for _, e := range oldest {
		if e.failed > expiry && bytes <= room && count <= most {
			break
		}
		if !s.drop(e) {
			continue
		}
		bytes = bytes - e.charge
		count = count - 1
		if e.failed > expiry {
			early++
		}
	}
	if early > 0 {
		s.lose(early)
		s.log.Warn("failed_mail_dropped", zap.Int("messages", early),
			zap.String("cure", "free disk space, or raise failedMail.maxDiskPercent of the Organization"))
	}
	return len(oldest) > 0 || need <= room
}

// drop spares a message that has changed since e was copied from the index.
func (s *Store) drop(e entry) bool {
	defer s.lock(e.id)()
	s.mu.Lock()
	i, found := s.find(e.id)
	same := found && s.index[i] == e
	s.mu.Unlock()
	if !same || s.remove(e.id) != nil {
		return false
	}
	s.forget(e.id)
	return true
}
