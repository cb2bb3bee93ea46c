package deliver

import (
	"runtime"
	"testing"
	"weak"
)

func TestAnIdleConnectionReleasesOnlyAnEmptyBuffer(t *testing.T) {
	for _, unsent := range []string{"", "RSET\r\n"} {
		p := &peer{wire: &wire{}}
		p.wrap()
		if _, err := p.out.WriteString(unsent); err != nil {
			t.Fatal(err)
		}
		buffer := weak.Make(p.out)
		restore := p.releaseBuffer()
		runtime.GC()
		if freed := buffer.Value() == nil; freed != (unsent == "") {
			t.Errorf("with %q unsent: freed is %v", unsent, freed)
		}
		restore()
		if p.out.Buffered() != len(unsent) || p.out.Size() != writeBuffer {
			t.Errorf("with %q unsent: the buffer has %d of %d octets", unsent, p.out.Buffered(), p.out.Size())
		}
	}
}
