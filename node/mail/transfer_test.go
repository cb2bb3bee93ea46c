package mail

import (
	"testing"
	"time"
)

func TestDelays(t *testing.T) {
	d := NewDelays(48*time.Hour+time.Millisecond, 310*time.Millisecond, -time.Second, 549600*time.Microsecond)
	if ms, ok := d.Millis(); d != "172800.001/0.31/0/0.55" || !ok || ms != [4]int64{172_800_001, 310, 0, 550} {
		t.Errorf("%q is read as %v, %v", d, ms, ok)
	}
	for _, damaged := range []Delays{"", "1/2/3", "1/2/3/4/5", "1/2/x/4", "1/-2/3/4", "1//3/4"} {
		if ms, ok := damaged.Millis(); ok {
			t.Errorf("%q is read as %v", damaged, ms)
		}
	}
}
