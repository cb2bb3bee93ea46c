package steward

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/postroad/postroad/store/directory"
)

// The chart mounts these folders.
const (
	// nodeFolder is in memory. The steward writes it, and the node's container can only read it.
	nodeFolder = "/etc/postroad"
	// ownFolder is in memory, and only the steward's container has it.
	ownFolder = "/run/postroad"
	// volumeFolder is the steward's part of the pod's volume.
	volumeFolder = "/var/lib/postroad-etcd"
	// secretsFolder has a folder for each Secret that the values name.
	secretsFolder = "/run/secrets/postroad"
)

const (
	portEtcd      = 2379
	portEtcdPeers = 2380
	portMetrics   = 9691
	portAPI       = 8587

	// routingGroup is the one of all pods, and the default of `postroad init`.
	routingGroup = "office"
	// maxMembers is the number of pods that run a member of etcd.
	maxMembers = 3
)

// release is one installation of the chart. Its pods are known by their ordinals.
type release struct {
	// name is that of the StatefulSet, and begins the names of the other resources.
	name, namespace string
	// clusterDomain is such as cluster.local, or empty if it is not known.
	clusterDomain string
}

// releaseOf reads the host name of a pod and its resolv.conf.
func releaseOf(pod, namespace, resolvConf string) (r release, ordinal int, err error) {
	r = release{name: pod[:max(0, strings.LastIndex(pod, "-"))], namespace: namespace}
	ordinal, ok := r.ordinal(pod)
	if !ok {
		return r, 0, fmt.Errorf("the host name %q is not that of a pod in a StatefulSet, such as postroad-0; use the Helm chart", pod)
	}
	for word := range strings.FieldsSeq(resolvConf) {
		if domain, found := strings.CutPrefix(word, namespace+".svc."); found {
			r.clusterDomain = strings.TrimSuffix(domain, ".")
		}
	}
	return r, ordinal, nil
}

// pod is the name of a pod, of its Server and of its member.
func (r release) pod(ordinal int) string { return r.name + "-" + strconv.Itoa(ordinal) }

func (r release) ordinal(pod string) (int, bool) {
	n, err := strconv.Atoi(strings.TrimPrefix(pod, r.name+"-"))
	return n, err == nil && n >= 0 && r.pod(n) == pod
}

func (r release) claim(ordinal int) string   { return "data-" + r.pod(ordinal) }
func (r release) organizationSecret() string { return r.name + "-organization" }
func (r release) caConfigMap() string        { return r.name + "-ca" }
func (r release) backupSecret() string       { return r.name + "-backup" }

// qualified returns the full name of a Service, or of a pod below a Service.
func (r release) qualified(name string) string {
	return strings.TrimSuffix(name+"."+r.namespace+".svc."+r.clusterDomain, ".")
}

func (r release) host(ordinal int) string {
	return r.qualified(r.pod(ordinal) + "." + r.name + "-nodes")
}

func (r release) address(ordinal, port int) string {
	return net.JoinHostPort(r.host(ordinal), strconv.Itoa(port))
}

func (r release) adminAddress(ordinal int) string { return r.address(ordinal, directory.PortAdmin) }

func (r release) etcdURLs(ordinals []int) (urls []string) {
	for _, n := range ordinals {
		urls = append(urls, "https://"+r.address(n, portEtcd))
	}
	return urls
}

// serviceNames are the names by which clients in the cluster reach a Service.
func (r release) serviceNames(service string) []string {
	inNamespace := service + "." + r.namespace
	return slices.Compact([]string{service, inNamespace, inNamespace + ".svc", r.qualified(service)})
}
