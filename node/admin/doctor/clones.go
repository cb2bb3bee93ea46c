package doctor

import "fmt"

// NodeCloned is the code of the check that no server runs twice.
const NodeCloned = "node-cloned"

// Cloned returns the finding for a server that two hosts run. older and newer describe the hosts.
func Cloned(name, older, newer string) Finding {
	return Finding{Code: NodeCloned, Result: Fail, Object: server(name),
		Text: fmt.Sprintf("Two hosts run as %s: %s and %s. Both send the mail that waited when one was copied from the other, "+
			"and they take each other's connections away.", name, older, newer),
		Cure: "Stop the copy with this command; it is usually the host that started later. The finding ends two minutes afterwards. " +
			"To use the copy as a host of its own, move its files away and add it with `postroadctl node add`.",
		Paste: "systemctl disable --now postroad postroad-etcd",
		InImage: advise("Stop and remove the container of the copy; it is usually the one that started later. The finding ends two minutes afterwards. " +
			"To use the copy as a host of its own, give it a new volume and add it with `postroadctl node add`."),
		InPod: advise("Run `helm uninstall` for the release of the copy, which keeps its volumes; it is usually the one that started later. " +
			"The finding ends two minutes afterwards.")}
}
