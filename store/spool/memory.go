package spool

// smallMemory is the largest limit that the default sizes do not fit. With them, a spool and its annex keep about
// 130 MiB after a backlog, which the kernel cannot reclaim.
const smallMemory = 384 << 20

// ForMemory returns the options for a process that may use limit octets. A limit of 0 is unknown.
func (o Options) ForMemory(limit int64) Options {
	if limit > 0 && limit <= smallMemory {
		o.MemTable = 8 << 20
		o.SmallCaches = true
	}
	return o
}

func (o Options) cacheSize(full int) int {
	if o.SmallCaches {
		return full / 4
	}
	return full
}
