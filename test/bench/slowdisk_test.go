//go:build integration

package bench

import (
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const (
	flushTime = 5 * time.Millisecond
	// slowImageEnv makes the test program a FUSE server. A server within the test could deadlock with the test's own use of the disk.
	slowImageEnv = "BENCH_SLOW_IMAGE"
	maxFuseWrite = 128 << 10
)

// The requests of linux/fuse.h that a loop device needs.
const (
	fuseGetattr = 3
	fuseOpen    = 14
	fuseRead    = 15
	fuseWrite   = 16
	fuseFsync   = 20
	fuseInit    = 26
)

// newSlowDisk is a disk that needs flushTime for a flush. Its loop device turns each flush into an fsync of the image, which FUSE delays.
func newSlowDisk(b *testing.B) *harness.Disk {
	disk := harness.NewDisk(b, 16<<30)
	disk.Remount(func(path string) {
		image, err := os.OpenFile(path, os.O_RDWR, 0)
		harness.Must(b, err)
		defer image.Close()
		fd, err := syscall.Open("/dev/fuse", syscall.O_RDWR|syscall.O_CLOEXEC, 0)
		harness.Must(b, err)
		device := os.NewFile(uintptr(fd), "fuse")
		defer device.Close()
		harness.Must(b, syscall.Mount("slow", path, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=100000,user_id=0,group_id=0,allow_other", fd)))
		server := &exec.Cmd{Path: "/proc/self/exe", Env: []string{slowImageEnv + "=1"}, ExtraFiles: []*os.File{device, image}}
		harness.Must(b, server.Start())
		go server.Wait() // It ends with the disk's last mount.
	})
	return disk
}

// serveSlowImage serves the files that newSlowDisk passes, and ends the process.
func serveSlowImage() {
	const device, inHeader, outHeader = 3, 40, 16
	image := os.NewFile(4, "image")
	request := make([]byte, 2*maxFuseWrite)
	order := binary.NativeEndian
	for {
		n, err := syscall.Read(device, request)
		if err == syscall.EINTR {
			continue
		} else if err != nil {
			os.Exit(0)
		}
		body, errno := answerFuse(image, order.Uint32(request[4:]), request[inHeader:n])
		reply := order.AppendUint32(nil, uint32(outHeader+len(body)))
		reply = order.AppendUint32(reply, -uint32(errno))
		reply = append(reply, request[8:16]...)              // the request's ID
		_, _ = syscall.Write(device, append(reply, body...)) // Some requests take no reply.
	}
}

func answerFuse(image *os.File, opcode uint32, in []byte) (out []byte, _ syscall.Errno) {
	order := binary.NativeEndian
	var err error
	switch opcode {
	case fuseInit:
		const major, minor, bigWrites = 7, 22, 1 << 5
		out, err = binary.Append(nil, order, []uint32{major, minor, 0, bigWrites, 0, maxFuseWrite})
	case fuseGetattr:
		var stat syscall.Stat_t
		err = syscall.Fstat(int(image.Fd()), &stat)
		out = make([]byte, 104) // fuse_attr_out
		order.PutUint64(out[24:], uint64(stat.Size))
		order.PutUint32(out[76:], stat.Mode)
		order.PutUint32(out[80:], uint32(stat.Nlink))
	case fuseOpen:
		out = make([]byte, 16) // fuse_open_out
	case fuseRead:
		out = make([]byte, order.Uint32(in[16:]))
		_, err = image.ReadAt(out, int64(order.Uint64(in[8:])))
	case fuseWrite:
		data := in[40:] // after fuse_write_in
		_, err = image.WriteAt(data, int64(order.Uint64(in[8:])))
		out = make([]byte, 8) // fuse_write_out
		order.PutUint32(out, uint32(len(data)))
	case fuseFsync:
		time.Sleep(flushTime)
	default:
		return nil, syscall.ENOSYS
	}
	if err != nil {
		return nil, syscall.EIO
	}
	return out, 0
}
