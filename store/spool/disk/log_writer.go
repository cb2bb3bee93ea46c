package disk

import "strings"

// logPadding is how many zeros are written at a time beyond the end of a log's records.
const logPadding = 256 << 10

func isLog(name string) bool { return strings.HasSuffix(name, ".log") }

// logFile is a new log that grows in large steps. The sync of a file that has grown also commits the file system's journal,
// which doubles the flushes, and fallocate does not prevent that. Pebble avoids the cost by reusing old logs, but it has
// none until much mail has passed. It reads the zeros as it reads the rest of a reused log.
type logFile struct {
	*diskFile
	written, synced, padded int64 // offsets in the file
}

func (f *logFile) Write(b []byte) (int, error) {
	n, err := f.diskFile.Write(b)
	f.written += int64(n)
	return n, err
}

func (f *logFile) SyncData() error {
	if f.needsPadding() {
		if err := f.pad(); err != nil {
			return err
		}
	}
	f.synced = f.written
	return f.diskFile.SyncData()
}

// pad ignores a full disk, because the records are written already and their sync may free room.
func (f *logFile) pad() error {
	f.fs.block()
	f.padded = f.written + logPadding
	if _, err := f.File.WriteAt(make([]byte, logPadding), f.written); !isFull(err) {
		return f.fs.result(f.name, err)
	}
	return nil
}

// needsPadding is false for the first sync, so that no crash leaves a log with zeros and without a record. It is also
// false for large writes, which would use the padding up before it has saved anything.
func (f *logFile) needsPadding() bool {
	added := f.written - f.synced
	return f.synced > 0 && f.written > f.padded && added > 0 && added < logPadding/4
}
