package etcd

import (
	"context"
	"unicode"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/postroad/postroad/store/directory"
)

// Spelling is the name of the object that is called so in any letter case; "" if there is none,
// or more than one. It asks letter by letter with which of its cases names go on, so
// that it reads none of a million recipients.
func (d *Directory) Spelling(ctx context.Context, kind, name string) (string, error) {
	if !directory.IsKind(kind) || !directory.ValidName(name) {
		return "", nil
	}
	found := []string{""}
	letters := []rune(name)
	for i, r := range letters {
		options := []clientv3.OpOption{clientv3.WithCountOnly()}
		if i < len(letters)-1 {
			options = append(options, clientv3.WithPrefix())
		}
		var longer []string
		for _, next := range goOn(found, r) {
			resp, err := d.get(ctx, d.keys.Kind(kind)+next, options...)
			if err != nil {
				return "", err
			}
			if resp.Count > 0 {
				longer = append(longer, next)
			}
		}
		found = longer
	}
	if len(found) != 1 {
		return "", nil
	}
	return found[0], nil
}

// goOn puts each case of a letter behind each beginning.
func goOn(beginnings []string, letter rune) (all []string) {
	for _, b := range beginnings {
		all = append(all, b+string(letter))
		for r := unicode.SimpleFold(letter); r != letter; r = unicode.SimpleFold(r) {
			all = append(all, b+string(r))
		}
	}
	return all
}
