package spool

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestOnlyASmallLimitShrinksTheStore(t *testing.T) {
	for limit, want := range map[int64]int64{0: 64 << 20, 256 << 20: 24 << 20, 512_000_000: 64 << 20} {
		s := opened(t, vfs.NewMem(), func(o *Options) { *o = Options{FS: o.FS}.ForMemory(limit) })
		if got := s.pebbleOptions().CacheSize; got != want {
			t.Errorf("with a limit of %d, blocks and memtables get %d octets, want %d", limit, got, want)
		}
	}
}

func TestAnAnnexCachesFewMessagesAndFindsTheRest(t *testing.T) {
	annex, err := opened(t, vfs.NewMem()).OpenAnnex("copies", false)
	if err != nil {
		t.Fatal(err)
	}
	defer closeSpool(t, annex)
	var all []ID
	for n := range int64(shardLimit / 2) {
		id := numbered(n + 1)
		id[len(id)-1] = 0
		all = append(all, id)
		if err := acceptOne(annex, id, []byte("text"), []byte("envelope")); err != nil {
			t.Fatal(err)
		}
	}
	if got := len(annex.shards[0].known); got != shardLimit/4 {
		t.Errorf("%d messages are cached, want %d", got, shardLimit/4)
	}
	if err := annex.Transfer(Transfer{Out: all}); err != nil || annex.Stats().Messages != 0 {
		t.Errorf("%d messages are left: %v", annex.Stats().Messages, err)
	}
}
