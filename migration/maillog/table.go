package maillog

// maxWeight is the limit of a table. Weight is a rough measure of memory: a value weighs 1 when it is added, and a
// message gains about 1 for each of its recipients.
const maxWeight = 150_000

// table is a map of limited size that remembers the order of insertion. It holds the messages and sessions of which
// more lines may follow. When it becomes too heavy, it evicts its oldest values. onEvict must be set before use.
type table[K comparable, V any] struct {
	// onEvict receives each evicted value, after the value has left the table.
	onEvict        func(V)
	rows           map[K]*tableRow[K, V]
	oldest, newest *tableRow[K, V]
	weight         int // This is the sum of the rows' weights.
}

// tableRow is one value of a table, and an element of the table's doubly linked list.
type tableRow[K comparable, V any] struct {
	key          K
	value        V
	weight       int
	older, newer *tableRow[K, V]
}

// get looks up a value. It does not change the order of eviction.
func (t *table[K, V]) get(key K) (value V, ok bool) {
	if row := t.rows[key]; row != nil {
		return row.value, true
	}
	return value, false
}

// add inserts a value with the weight 1, and evicts old values to make room. The key must not be in the table yet. The
// table retains the key, so a key that is part of a long line should be copied first.
func (t *table[K, V]) add(key K, value V) {
	t.shrinkTo(maxWeight - 1)
	if t.rows == nil {
		t.rows = map[K]*tableRow[K, V]{}
	}
	row := &tableRow[K, V]{key: key, value: value, weight: 1, older: t.newest}
	if t.newest == nil {
		t.oldest = row
	} else {
		t.newest.newer = row
	}
	t.newest = row
	t.rows[key] = row
	t.weight++
}

// setWeight records the new weight of a value, if the key is in the table. That may evict values, including this value.
func (t *table[K, V]) setWeight(key K, weight int) {
	if row := t.rows[key]; row != nil {
		t.weight += weight - row.weight
		row.weight = weight
		t.shrinkTo(maxWeight)
	}
}

// remove takes a value out of the table and returns it, without calling onEvict.
func (t *table[K, V]) remove(key K) (value V, ok bool) {
	row := t.rows[key]
	if row == nil {
		return value, false
	}
	delete(t.rows, key)
	t.weight -= row.weight
	if row.older == nil {
		t.oldest = row.newer
	} else {
		row.older.newer = row.newer
	}
	if row.newer == nil {
		t.newest = row.older
	} else {
		row.newer.older = row.older
	}
	return row.value, true
}

// evict removes a value and passes it to onEvict. It does nothing if the key is not in the table.
func (t *table[K, V]) evict(key K) {
	if value, ok := t.remove(key); ok {
		t.onEvict(value)
	}
}

// shrinkTo evicts the oldest values until the table weighs no more than limit.
func (t *table[K, V]) shrinkTo(limit int) {
	for t.weight > limit {
		t.evict(t.oldest.key)
	}
}

// evictAll evicts all values, oldest first.
func (t *table[K, V]) evictAll() { t.shrinkTo(0) }
