package harness

import (
	"bytes"
	"debug/elf"
	"debug/gosym"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"runtime"
	"testing"
	"time"
)

// CanShiftClock says whether [ShiftClock] knows the machine code of this processor.
const CanShiftClock = runtime.GOARCH == "amd64"

// ShiftClock makes the calendar clock of a running Go program jump, so that it differs from the machine's by this much.
//
// All processes of a machine share that clock, even in a time namespace, and libfaketime does not reach
// a static program. So the process gets another epoch in its own copy of time.Now.
func ShiftClock(t testing.TB, pid int, by time.Duration) {
	t.Helper()
	program, err := elf.Open(fmt.Sprintf("/proc/%d/exe", pid))
	Must(t, err)
	defer program.Close()
	text := program.Section(".text")
	// The programs are stripped, and have only the table from which the runtime prints stack traces.
	lines, err := program.Section(".gopclntab").Data()
	Must(t, err)
	functions, err := gosym.NewTable(nil, gosym.NewLineTable(lines, text.Addr))
	Must(t, err)
	now := functions.LookupFunc("time.Now")
	if now == nil {
		t.Fatalf("process %d has no function time.Now", pid)
	}
	code := make([]byte, now.End-now.Entry)
	_, err = text.ReadAt(code, int64(now.Entry-text.Addr))
	Must(t, err)

	const epoch = 2682288000 // the seconds from 1885, where a time.Time begins, to 1970
	at := bytes.Index(code, binary.LittleEndian.AppendUint32(nil, epoch))
	if at < 0 {
		t.Fatal("time.Now of this Go version does not add the epoch as one constant")
	}
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", pid), os.O_WRONLY, 0)
	Must(t, err)
	_, err = memory.WriteAt(binary.LittleEndian.AppendUint32(nil, uint32(epoch+by/time.Second)), int64(now.Entry)+int64(at))
	Must(t, errors.Join(err, memory.Close()))
}
