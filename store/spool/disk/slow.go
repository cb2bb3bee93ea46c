package disk

import (
	"sync/atomic"

	"go.uber.org/zap"
)

// A slow disk is told from a single stall by probes, which write and sync a small file. One probe runs at
// a time, so one stall delays only one of them. Probes also notice the recovery of a disk that gets no mail
// any more. They begin when an operation is late, so a sound disk never sees one.

const (
	// lateTicks is the age at which an operation or a probe is late.
	lateTicks = 2
	// lateProbes is the number of late probes that makes a disk slow.
	lateProbes = 2
	// timelyProbes is the number of probes in a row that must be in time for the probing to end.
	timelyProbes = 30
)

// slowness judges whether the disk is slow. Only the watchdog's goroutine calls step.
type slowness struct {
	probe func()
	log   *zap.Logger

	slow    atomic.Bool
	running atomic.Bool // a probe has not returned
	probing bool
	age     int // of the last probe, in ticks
	late    int // probes that were late since the probing began
	timely  int // probes that were in time since the last late one
}

// step advances by one tick. longest is the age of the oldest operation under way.
func (s *slowness) step(longest int64) {
	switch {
	case s.running.Load():
		s.age++
		if s.age == lateTicks {
			s.late++
			s.timely = 0
			s.set(s.late >= lateProbes)
		}
	case s.probing:
		if s.age < lateTicks {
			s.timely++
		}
		if s.timely < timelyProbes {
			s.startProbe()
			return
		}
		s.probing = false
		s.late = 0
		s.timely = 0
		s.set(false)
	case longest >= lateTicks:
		s.probing = true
		s.startProbe()
	}
}

func (s *slowness) startProbe() {
	s.age = 0
	s.running.Store(true)
	go func() {
		defer s.running.Store(false)
		s.probe()
	}()
}

// set logs a change in a goroutine, because the log may be on the same disk.
func (s *slowness) set(slow bool) {
	if s.slow.Swap(slow) == slow {
		return
	}
	go func() {
		if slow {
			s.log.Warn("spool_disk_stays_slow", zap.String("cure", "look at the disk; until it recovers, mail prefers other nodes"))
		} else {
			s.log.Info("spool_disk_recovered")
		}
	}()
}

// Slow reports whether the disk has been slow repeatedly, and has not yet been quick for a while.
func (d *Disk) Slow() bool { return d.dog.slowness.slow.Load() }

// probe writes and syncs a small file. Its errors do not count: the spool's own writes find a full or broken disk.
func (d *Disk) probe() {
	select {
	case <-d.frozen:
		return
	default:
	}
	if d.o.ProbeFile == "" {
		return
	}
	f, err := d.FS.Create(d.o.ProbeFile, "probe")
	if err != nil {
		return
	}
	if _, err := f.Write([]byte("This file measures the speed of the disk.\n")); err == nil {
		_ = f.SyncData()
	}
	_ = f.Close()
	_ = d.FS.Remove(d.o.ProbeFile)
}
