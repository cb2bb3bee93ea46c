package salvage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// scan counts the keys of a table.
func scan(f vfs.File) (n int, err error) {
	r, err := OpenTable(f)
	if err != nil {
		return 0, err
	}
	it, err := r.NewIter(sstable.NoTransforms, nil, nil, sstable.AssertNoBlobHandles)
	if err != nil {
		return 0, errors.Join(err, r.Close())
	}
	for kv := it.First(); kv != nil; kv = it.Next() {
		n++
	}
	return n, errors.Join(it.Error(), it.Close(), r.Close())
}

// written makes tables as the spool has them, with blocks of a size, and gives what the
// store knows of each, by its path. fill makes a table with each Flush.
func written(t *testing.T, fs vfs.FS, size int, fill func(db *pebble.DB) error) map[string]Table {
	t.Helper()
	o := &pebble.Options{FS: fs, FormatMajorVersion: pebble.FormatTableFormatV6, DisableAutomaticCompactions: true}
	for i := range o.Levels {
		o.Levels[i].BlockSize, o.Levels[i].IndexBlockSize = size, size
	}
	o.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionNone })
	db, err := pebble.Open("store", o)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(fill(db), db.Flush()); err != nil {
		t.Fatal(err)
	}
	known, err := Tables(db)
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	out := map[string]Table{}
	for name, table := range known {
		out[fs.PathJoin("store", name)] = table
	}
	return out
}

// A table that has one key only, of which nothing can be found, has room for an empty one.
func TestSmallestTableIsReplaced(t *testing.T) {
	fs := vfs.NewMem()
	k := []byte("k")
	known := written(t, fs, 4096, func(db *pebble.DB) error {
		return errors.Join(db.Set(k, nil, nil), db.Flush(), db.Delete(k, nil), db.Flush(), db.Set(k, nil, nil))
	})
	if len(known) != 3 {
		t.Fatalf("%d tables", len(known))
	}
	for name, table := range known {
		st, err := fs.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		replaceWhole(t, table, st.Size())
	}
}

// replaceWhole makes an empty table, which must be sound.
func replaceWhole(t *testing.T, known Table, size int64) {
	t.Helper()
	b, err := emptyTable(known, size)
	if err != nil || int64(len(b)) != size {
		t.Fatalf("%d octets of %d: %v", len(b), size, err)
	}
	f := vfs.NewMemFile(b)
	if n, err := scan(f); err != nil || n != 1 {
		t.Errorf("%d keys, %v", n, err)
	}
	if d, err := Examine(f, known, func() {}); err != nil || d != nil {
		t.Errorf("%+v, %v", d, err)
	}
}

// Whichever bit of a table is wrong, it is found, and what replaces it can be read. Without
// the end of a table nothing of it can be found.
func TestAnyBrokenBit(t *testing.T) {
	for _, size := range []int{64, 300, 4096} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			fs := vfs.NewMem()
			known := written(t, fs, size, func(db *pebble.DB) (err error) {
				for n := range byte(3) { // what the spool writes of a message
					key := func(tag byte) []byte { return append([]byte{tag}, fmt.Sprintf("message %016d", n)...) }
					err = errors.Join(err, db.Set(key('b'), []byte("body"), nil), db.Set(key('m'), make([]byte, 40), nil),
						db.SingleDelete(key('s'), nil), db.Delete(key('x'), nil), db.Merge([]byte{0, n % 2}, []byte("sum"), nil))
				}
				return err
			})
			if len(known) != 1 {
				t.Fatalf("%d tables", len(known))
			}
			for name, table := range known {
				breakBits(t, fs, name, table)
			}
		})
	}
}

func breakBits(t *testing.T, fs vfs.FS, name string, known Table) {
	f, err := fs.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	all, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	keys, err := scan(f)
	if err != nil {
		t.Fatal(err)
	}
	end := len(all) - pebble.FormatTableFormatV6.MaxTableFormat().FooterSize()
	whole, blocks := 0, 0
	for bit := 0; bit < 8*len(all); bit += stride {
		at := bit / 8
		broken := patched{f, patch{int64(at), []byte{all[at] ^ 1<<(bit%8)}}}
		d, err := Examine(broken, known, func() {})
		switch {
		case err != nil:
			t.Fatalf("octet %d, bit %d: %v", at, bit%8, err)
		case d == nil:
			t.Fatalf("octet %d, bit %d: nothing is found", at, bit%8)
		case at >= end && !d.whole:
			t.Fatalf("octet %d, bit %d: %+v", at, bit%8, d)
		case d.whole:
			whole++
			continue
		}
		blocks++
		var out bytes.Buffer
		if err := d.WriteTable(&out, broken); err != nil || out.Len() != len(all) {
			t.Fatalf("octet %d, bit %d: %d octets of %d are written, %v", at, bit%8, out.Len(), len(all), err)
		}
		if n, err := scan(vfs.NewMemFile(out.Bytes())); err != nil || n > keys {
			t.Fatalf("octet %d, bit %d, %+v: %d keys of %d, %v", at, bit%8, d.Cause, n, keys, err)
		}
	}
	replaceWhole(t, known, int64(len(all)))
	t.Logf("%d octets: with %d bits a block is lost, with %d the table", len(all), blocks, whole)
}

// Properties of any length can be replaced.
func TestPropertiesOfAnyLength(t *testing.T) {
	for n := range 16 {
		top := n&1 != 0
		ranges := n&2 != 0
		values := n&4 != 0
		for length := 400; length < 1200; length++ {
			if b := propertiesBlock("DefaultKeySchema(leveldb.BytewiseComparator,16)", top, ranges, values, 1<<30, length); len(b) != length {
				t.Fatalf("%d octets instead of %d", len(b), length)
			}
		}
	}
}
