package view

import "fmt"

// ChangeKey is equal for two readings of link state unless the health of a node or a connector differs.
func (h LinkHealth) ChangeKey() string {
	h.shown = nil // Each reading has its own address.
	return fmt.Sprint(h)
}
