//go:build integration

package chart

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The commands of the quick start name the Secret, the files, the pod, the container and the Service that its values make.
func TestQuickStartFitsTheChart(t *testing.T) {
	page := harness.ReadFile(t, filepath.Join(harness.Root(t), "docs/kubernetes.md"))
	find := func(pattern string) []string {
		t.Helper()
		found := regexp.MustCompile(pattern).FindStringSubmatch(page)
		if found == nil {
			t.Fatalf("the quick start has nothing like %s", pattern)
		}
		return found[1:]
	}
	install := find(`helm install (\S+) \S+ -n (\S+) -f values.yaml`)
	release, namespace := install[0], install[1]
	all := resourcesOf(t, helm(t, []string{"template", release, source, "--namespace", namespace}, guide(t)))

	exec := find(`kubectl -n ` + namespace + ` exec -i (\S+)-0 -c (\S+) -- postroadctl`)
	pod := all["StatefulSet "+exec[0]].at("spec.template.spec")
	harness.Has(t, pod.at("containers").String(), "name: "+exec[1])

	secret := find(`kubectl -n ` + namespace + ` create secret generic (\S+) (.*)`)
	harness.Has(t, pod.at("volumes").String(), "secretName: "+secret[0])
	for _, file := range regexp.MustCompile(`/run/secrets/postroad/(\S+)`).FindAllStringSubmatch(guide(t), -1) {
		name, key, _ := strings.Cut(file[1], "/")
		if name != secret[0] || !strings.Contains(secret[1]+" ", "--from-file "+key+" ") {
			t.Errorf("the values name %s, which no command creates", file[0])
		}
	}

	service := find(`(\w+)\.` + namespace + `\.svc., port (\d+)`)
	harness.Has(t, all["Service "+service[0]].at("spec.ports").String(), "port: "+service[1])
}
