package header

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestMeterCountsOnlyLargeHeaders(t *testing.T) {
	long := strings.Repeat("X-A: b\r\n", SmallSize/2)
	for message, header := range map[string]int64{"Subject: s\r\n\r\n" + long: 0, "\r\n" + long: 0, long + "\r\n" + long: int64(len(long))} {
		var reserved int64
		m := NewMeter(func(octets int64) error { reserved += octets; return nil })
		for _, r := range []io.Reader{strings.NewReader(message), iotest.OneByteReader(strings.NewReader(message))} {
			if got, err := io.ReadAll(m.Watch(r)); err != nil || string(got) != message {
				t.Fatalf("read %d of %d octets: %v", len(got), len(message), err)
			}
		}
		if reserved < growth*(header-SmallSize) || reserved > growth*(header+2) || header == 0 && reserved > 0 {
			t.Errorf("a header of %d octets reserved %d", header, reserved)
		}
	}
	busy := errors.New("busy")
	if _, _, err := Read(NewMeter(func(int64) error { return busy }).Watch(strings.NewReader(long))); err != busy {
		t.Errorf("without memory, the header gave %v", err)
	}
}
