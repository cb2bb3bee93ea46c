package view

import (
	"fmt"

	"github.com/postroad/postroad/node/admin/verify"
)

// ChangeKey is equal for two readings of link state unless the health of a node, a connector or a bridgehead differs.
func (h LinkHealth) ChangeKey() string {
	var bridgeheads []string
	for _, k := range h.shown.GetConnectors() {
		for _, b := range k.GetBridgeheads() {
			if verify.IsDegraded(b.GetDegraded()) {
				bridgeheads = append(bridgeheads, k.GetName()+"/"+b.GetServer())
			}
		}
	}
	h.shown = nil // Each reading has its own address.
	return fmt.Sprint(h, bridgeheads)
}
