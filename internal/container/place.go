package container

import (
	"os"
	"strings"
)

// Kind is a way in which Postroad is installed.
type Kind uint8

// The kinds of installation. The image has the two programs and nothing else, and a pod of the Helm chart runs that image.
const (
	Package Kind = iota
	Image
	Pod
)

// Place is where a node runs, and so where a cure for it must work. The zero value is a host with the package.
type Place struct {
	Kind Kind
	// OwnEtc says that a container keeps its own files in /etc/postroad. Otherwise that is a folder which an administrator has mounted.
	OwnEtc bool
	// Namespace is that of a pod. It is empty if it is unknown.
	Namespace string
}

// Here returns the place of this process.
func Here() Place {
	switch {
	case !Inside():
		return Place{}
	case !Stewarded():
		return Place{Kind: Image, OwnEtc: Current() == Packaged()}
	}
	conf, _ := os.ReadFile("/etc/resolv.conf") // the container of the node has no token, which would name the namespace
	return Place{Kind: Pod, Namespace: namespaceOf(string(conf))}
}

// namespaceOf finds the namespace in the first search domain that Kubernetes gives a pod, NAMESPACE.svc.CLUSTER.
func namespaceOf(resolvConf string) string {
	for word := range strings.FieldsSeq(resolvConf) {
		if name, _, found := strings.Cut(word, ".svc."); found && !strings.Contains(name, ".") {
			return name
		}
	}
	return ""
}
