package main

import (
	"fmt"
	"os"
)

// idleMeter has the last reading of the processors' counters in /proc/stat.
type idleMeter struct{ idle, total float64 }

func newIdleMeter() *idleMeter {
	m := new(idleMeter)
	m.read()
	return m
}

// read returns the idle share since the last call. A machine whose load is unknown counts as busy.
func (m *idleMeter) read() float64 {
	stat, _ := os.ReadFile("/proc/stat")
	return m.advance(string(stat))
}

// advance counts waits for the disk as busy, because they make timers late too.
func (m *idleMeter) advance(stat string) float64 {
	var user, nice, system, idle, iowait, irq, softirq, steal float64
	_, err := fmt.Sscanf(stat, "cpu %f %f %f %f %f %f %f %f", &user, &nice, &system, &idle, &iowait, &irq, &softirq, &steal)
	total := user + nice + system + idle + iowait + irq + softirq + steal
	if err != nil || total <= m.total {
		return 0
	}
	share := (idle - m.idle) / (total - m.total)
	m.idle, m.total = idle, total
	return share
}
