//go:build cluster

package kubernetes

import (
	"encoding/json"
	"maps"
	"path/filepath"
	"testing"

	"github.com/emersion/go-sasl"

	"github.com/postroad/postroad/test/e2e/harness"
)

// try hands Helm the release's values with some changes, and keeps none of them.
func (r *release) try(changes map[string]any, flags ...string) harness.Result {
	r.Helper()
	all := maps.Clone(r.values)
	maps.Copy(all, changes)
	values, err := json.Marshal(all)
	harness.Must(r, err)
	chart := filepath.Join(harness.Root(r), "deploy/helm/postroad")
	return r.helm(append([]string{"upgrade", "--install", name, chart, "--values", harness.TempFile(r, string(values))}, flags...)...)
}

// refuses tries again after another reason, because etcd may not answer the hook on a busy machine.
func (r *release) refuses(changes map[string]any, reason string) {
	r.Helper()
	r.await(func() error {
		result := r.try(changes)
		if result.Err() == nil {
			r.Fatalf("Helm has taken the values, and has not said %q", reason)
		}
		return result.Says(1, reason)
	})
}

func objects(t testing.TB, list string) (all []any) {
	harness.Must(t, json.Unmarshal([]byte(list), &all))
	return all
}

// Refused values fail Helm and stop no mail. A new password is taken while values are refused.
func TestHelmFailsWithTheReasonOfThePods(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.addAccount()
	r.refuses(map[string]any{"secrets": []string{}}, `add shop to the value secrets`)
	r.install(1)
	before := r.pods()[podName(0)].Metadata.UID

	misspelt := map[string]any{"objects": objects(t,
		`[{"kind": "Account", "name": "shop", "spec": {"passwordFile": "/run/secrets/postroad/shop/password", "sendAss": []}}]`)}
	r.refuses(misspelt, "sendAss")
	r.refuses(map[string]any{"fullnameOverride": "relay"}, "leave fullnameOverride out")
	r.settle()
	harness.Must(t, send(r.serviceAt(name, "25"), "refused@example.test"))
	r.receives("refused@example.test")

	t.Log("only etcd knows whether an object exists that the values name")
	r.values["objects"] = append(r.values["objects"].([]any), objects(t, `[{"kind": "SMTPConnector", "name": "partner", "spec": {
		"routingGroup": "office", "addressSpaces": ["SMTP:other.test"], "smartHosts": ["[`+*address+`]:587"], "schedule": "nights",
		"credentials": {"user": "a", "passwordFile": "/run/secrets/postroad/shop/password"}, "tls": "verified"}}]`)...)
	r.refuses(nil, "Schedule/nights does not exist")
	harness.Command(t, "{kind: Schedule, name: nights, spec: {open: ['Mon-Fri 22:00-06:00']}}",
		"kubectl", "-n", r.name, "exec", "-i", podName(0), "-c", "steward", "--", "postroadctl", "apply", "-f", "-").OK(t)
	r.await(func() error { return r.try(nil).Err() })
	r.settle()

	t.Log("another smart host needs another file")
	partner := r.values["objects"].([]any)[1].(map[string]any)["spec"].(map[string]any)
	partner["smartHosts"] = []any{"smtp.other.test:587"}
	r.refuses(nil, "the smart host changes")

	t.Log("a new password is taken while values that have bypassed the hook are refused")
	r.try(misspelt, "--no-hooks").OK(t)
	r.await(func() error { return r.ctl(podName(0), "doctor", "--check", "steward").Says(1, "sendAss") })
	r.kubectl("patch", "secret", "shop", "-p", `{"stringData": {"password": "Correct-Horse-8"}}`).OK(t)
	r.kubectl("annotate", "pod", podName(0), "sync=now").OK(t) // kubelet would take up to a minute
	config := trusting(t, r.secret(name+"-organization", "ca.crt"), name)
	r.await(func() error {
		return harness.Contains(r.ctl(podName(0), "directory", "log").Stdout, "the passwords in the Secrets")
	})
	r.await(func() error {
		return sendSecurely(r.serviceAt(name, "587"), config, sasl.NewPlainClient("", "shop", "Correct-Horse-8"), "rotated@example.test")
	})
	r.receives("rotated@example.test")
	harness.Must(t, r.ctl(podName(0), "delete", "SMTPConnector", "partner").Says(4, "ConfigMap/"+name))
	if r.pods()[podName(0)].Metadata.UID != before {
		t.Error("the pod was replaced")
	}
}

// The IDs are of the kind that OpenShift assigns. Neither the image nor the chart knows them.
//
// The defaults of the chart must also fit a quota for memory.
func TestQuotaAndAnotherUser(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.kubectl("create", "quota", "memory", "--hard", "requests.memory=1Gi,limits.memory=2Gi").OK(t)
	r.await(func() error {
		return harness.Contains(r.kubectl("get", "quota", "memory", "-o", "jsonpath={.status.used}").Stdout, "limits.memory")
	})
	delete(r.values, "resources")
	r.values["podSecurityContext"] = map[string]int{"runAsUser": 1000680000, "runAsGroup": 0, "fsGroup": 1000680000}
	r.values["networkPolicy"] = map[string]bool{"enabled": true}
	r.addAccount()
	r.install(1)
	r.helm("test", name).OK(t)
	harness.Command(t, "Subject: assigned@example.test\n\nIt works.\n",
		"kubectl", "-n", r.name, "exec", "-i", podName(0), "-c", "postroad", "--", "postroad", "sendmail", "-f", sender, recipient).OK(t)
	r.receives("assigned@example.test")

	r.values["hostname"] = "out.example.test"
	r.upgrade()
	r.checkOrganization()
}
