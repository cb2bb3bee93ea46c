package doctor

import (
	"strings"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// StewardFails returns the finding for something that the steward of a pod cannot do.
func StewardFails(text, cure string) Finding {
	return Finding{Code: Steward, Result: Fail, Text: sentence(text), Cure: cure}
}

// StewardWarns returns the finding for a loss that the steward of a pod has found.
func StewardWarns(text, cure string) Finding {
	return Finding{Code: Steward, Result: Warn, Text: text, Cure: cure}
}

// StewardDown returns the finding for a pod whose steward has ended.
func StewardDown() Finding {
	return StewardFails("The pod's steward does not run, so its member of etcd is down and its certificates are not renewed",
		"Run `kubectl describe pod`, and `kubectl logs --previous` for the container steward.")
}

const (
	viaNode   = "Kubernetes may give that address to clients that come through a load balancer or a NodePort"
	inPodLogs = "`kubectl describe pod` and the logs of the pod's containers say why."
	byItself  = "If its volume is damaged, delete its claim and then the pod, which joins again by itself."
)

// podCures replace the cures that would work against the stewards, or that name what a pod lacks.
func podCures() map[string]string {
	return map[string]string{
		BackupCopyFails:  "The log of the pod's container steward says why.",
		BackupsOnOneDisk: "The steward copies each backup into a Secret. The log of the pod's container steward says why it has not.",
		CertWithdrawn:    "Delete the pod. Its successor gets new keys, and keeps the waiting mail.",
		EtcdDown: "Check that the first three pods run. " + inPodLogs +
			" If the volumes of most of them are lost for good, delete their claims and pods; the first pod then restores the newest backup.",
		EtcdMemberDown:  "Check that the pod of this name runs. " + inPodLogs + " " + byItself,
		EtcdNoSpareVote: "Set replicas to 3 or more in the values of the chart, and check that the first three pods run.",
		NodeSilent:      "Check that the pod of this name runs, and that no NetworkPolicy keeps the pods apart. " + inPodLogs,
		NameUnresolved:  "The name exists only while its pod does. Check that the pod runs, and that the cluster's DNS works.",
		ServerDown:      "Check that the pod of this name runs. " + inPodLogs,
		SpoolNotPersistent: "Wait until `postroadctl queue list` shows no mail. Then install the chart again with a persistence.storageClass " +
			"that keeps its volumes.",
	}
}

// ForPod rewrites the cures of a node that runs in a pod of the Helm chart. It comes after [ForImage].
func ForPod(findings []*doctorv1.Finding) {
	cures := podCures()
	for _, f := range findings {
		if cure, known := cures[f.GetCode()]; known && f.GetCure() != "" {
			f.Cure = cure
			f.Paste = ""
		}
		if strings.HasSuffix(f.GetCure(), addToMountedFile) {
			f.Cure = strings.TrimSuffix(f.GetCure(), addToMountedFile) + " Add the object to objects in the values of the chart."
			f.Paste = strings.ReplaceAll(f.GetPaste(), "/etc/postroad/", "/run/secrets/postroad/SECRET/")
		}
		if strings.Contains(f.GetText(), viaGateway) {
			f.Text = strings.Replace(f.GetText(), viaGateway, viaNode, 1)
			f.Cure = "Let applications sign in, and take that address out of the list. If no load balancer, NodePort or proxy " +
				"leads to the pods, strangers cannot come that way, and you may silence this finding."
		}
	}
}
