// Package steward is `postroad steward`. It makes the pods of one StatefulSet an organisation, and keeps them
// one while pods and volumes come and go.
//
// Each pod has two containers. One runs the node, and the other the steward with the pod's member of etcd.
// Only the steward has a token for Kubernetes. With it, the steward reads the CA from a Secret, and signs
// the certificates of its pod. That Secret also holds the [roster], on which all stewards agree without etcd.
//
// A steward works in rounds. Each round reads the StatefulSet, the Secret and the ConfigMap, and takes the
// steps that are due. Every step may be interrupted and repeated. A step that fails is reported, and is tried
// again in the next round. The steward never exits for an error, because its pod would then get no clients.
//
//	steward.go       the rounds, and the stop
//	release.go       the names and the paths that the chart gives
//	roster.go        the shared state and the decisions on it, without I/O
//	secret.go        the Secret with the CA and the roster, and the ConfigMap with ca.crt
//	found.go         the first CA, and a new etcd with the first configuration or a backup
//	volume.go        what a pod notes on its own volume
//	certificates.go  the keys, the certificates and node.yaml
//	member.go        the member of etcd as a child process
//	join.go          the pod's Server, and the alarm after a lost volume
//	values.go        the chart's values as objects; follow.go applies them
//	leave.go         `postroadctl node remove` for a surplus pod
//	absent.go        surplus pods that have stopped before they had left
//	remains.go       the mail that a stopping pod leaves on its volume
//	backups.go       the newest backup in a Secret
//	report.go        troubles, for the log and for doctor
//	node.go          the start and the stop of the node in the other container
//	settled.go       whether anything is left to do
//
// # Reasons
//
// An operator would be a second product, with rights in the whole cluster. Helm cannot make the CA, because Argo CD and
// Flux render without lookup and would make a new one each time. There is no issuer, so no pod depends on another for
// its start. The values come from the API server, because kubelet updates a mounted ConfigMap at another time in each
// pod.
//
// A surplus pod that stopped too early is started again, because removing it as lost would strand mail that has no
// copy. The steward creates that pod itself, since Argo CD would undo a raise of replicas. A Server's GUID follows from
// its name, so keepers recognise a volume that returns. Only lost volumes, and never silence, lead to a restore of
// etcd. Pods have no failure domain, because their volumes fail separately even on one machine.
package steward
