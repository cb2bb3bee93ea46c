//go:build integration

package chart

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

const statefulSet = "StatefulSet mail-postroad"

func TestLint(t *testing.T) {
	for _, values := range [][]string{{least}, {least, "replicas: 0"}, {guide(t), extras}} {
		helm(t, []string{"lint", "--strict", source}, values...).OK(t)
	}
}

func TestTheNodeGetsAProxy(t *testing.T) {
	const variables = `[{name: HTTPS_PROXY, value: "http://proxy.example.com:3128"}]`
	pod := render(t, least, "provider: microsoft365-graph\nextraEnv: "+variables)[statefulSet].at("spec.template.spec")
	pod.at("containers").named("postroad").has(t, "env", variables)
}

// Argo CD and Flux render the chart again and again, and without a cluster.
func TestRendersTheSameEachTime(t *testing.T) {
	first := template(t, source, guide(t), extras).OK(t).Stdout
	if template(t, source, guide(t), extras).OK(t).Stdout != first {
		t.Error("the second output differs")
	}
	for name, r := range render(t, guide(t), extras) {
		r.has(t, "metadata.namespace", "relay")
		if strings.HasPrefix(name, "Secret ") {
			t.Errorf("helm owns the %s, and would delete it", name)
		}
	}
}

func TestConfigurationRestartsNoPod(t *testing.T) {
	before := render(t, least, "secrets: [mail]")
	for _, change := range []string{
		guide(t), "smartHost: smtp.example.net", "relayNetworks: [10.1.0.0/16, '2001:db8::/32']", "hostname: out.example.com",
		"{providerTenant: example.com, providerClientId: id}", "{channel: mail, channelTo: ops@example.com}",
	} {
		after := render(t, least, change, "{secrets: [mail], image: {repository: postroad}, replicas: 5}")
		if after["ConfigMap mail-postroad"].String() == before["ConfigMap mail-postroad"].String() {
			t.Errorf("%s does not reach the pods", change)
		}
		after[statefulSet].has(t, "spec.template", before[statefulSet].at("spec.template").String())
	}
}

func TestMailContainerHasNeitherTokenNorCAKey(t *testing.T) {
	pod := render(t, guide(t), extras)[statefulSet].at("spec.template.spec")
	pod.has(t, "automountServiceAccountToken", "false")
	pod.has(t, "shareProcessNamespace", "null")
	node := pod.at("containers").named("postroad")
	harness.Has(t, node.String(), "containerPort: 25", "!secretKeyRef", "!envFrom")
	var got []string
	for _, mount := range node.at("volumeMounts").items() {
		name := mount.at("name").String()
		if secret := pod.at("volumes").named(name).at("secret.secretName"); secret.value != nil {
			name = "Secret " + secret.String()
		}
		got = append(got, name)
	}
	if want := []string{"data", "node-files", "node-socket", "Secret mail", "Secret public"}; !slices.Equal(got, want) {
		t.Errorf("the node mounts %q, not %q", got, want)
	}
	node.at("volumeMounts").named("data").has(t, "subPath", "node")
	node.at("volumeMounts").named("node-files").has(t, "readOnly", "true")
	pod.at("containers").named("steward").at("volumeMounts").named("data").has(t, "subPath", "steward")
	harness.Must(t, template(t, source, least, "secrets: [mail-postroad-organization]").Says(1, "the Secret mail-postroad-organization"))
}

func TestDefaultsMakeNoOpenRelay(t *testing.T) {
	render(t, least)["Service mail-postroad"].has(t, "spec.type", "ClusterIP")
	for _, kind := range []string{"LoadBalancer", "NodePort"} {
		all := render(t, least, "service: {type: "+kind+"}")
		parse(t, all["ConfigMap mail-postroad"].at("data").field("settings.yaml").String()).has(t, "relayNetworks", "[]")
		all["Service mail-postroad"].has(t, "spec.externalTrafficPolicy", "Local")
		harness.Has(t, all["Service mail-postroad"].at("spec.ports").String(), "smtp", "!console", "!metrics")
		all["Service mail-postroad-console"].has(t, "spec.type", "null")
	}
}

// The test in a real cluster lets Kubernetes itself judge the level "restricted".
func TestPodsAreRestricted(t *testing.T) {
	all := render(t, guide(t), extras)
	for _, pod := range []part{all[statefulSet].at("spec.template.spec"), all["Pod mail-postroad-test"].at("spec")} {
		pod.has(t, "securityContext.runAsNonRoot", "true")
		pod.has(t, "securityContext.seccompProfile.type", "RuntimeDefault")
		pod.has(t, "nodeSelector", "{pool: mail}")
		pod.has(t, "tolerations.0.key", "mail")
		pod.has(t, "imagePullSecrets.0.name", "registry")
		for _, c := range pod.at("containers").items() {
			c.has(t, "securityContext", "{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}")
			harness.Has(t, c.at("resources.requests").String(), "cpu", "memory")
		}
	}
}

func TestOnePodStopsAtATime(t *testing.T) {
	all := render(t, least)
	pod := all[statefulSet].at("spec.template")
	node := pod.at("spec.containers").named("postroad")
	node.has(t, "startupProbe.httpGet.path", "/healthz")
	node.has(t, "livenessProbe.httpGet.path", "/healthz")
	node.has(t, "readinessProbe.httpGet.path", "/readyz")
	budget := all["PodDisruptionBudget mail-postroad"]
	budget.has(t, "spec.maxUnavailable", "1")
	spreading := pod.at("spec.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution.0.podAffinityTerm")
	spreading.has(t, "topologyKey", "kubernetes.io/hostname")
	for _, selector := range []part{budget.at("spec.selector.matchLabels"), spreading.at("labelSelector.matchLabels"), all["Service mail-postroad"].at("spec.selector")} {
		if !selector.selects(pod.at("metadata.labels")) || selector.selects(all["Pod mail-postroad-test"].at("metadata.labels")) {
			t.Errorf("this does not select exactly the nodes:\n%s", selector)
		}
	}
	const own = "{nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: []}}"
	render(t, least, "affinity: "+own)[statefulSet].has(t, "spec.template.spec.affinity", own)
}

func TestMonitoringAndIngress(t *testing.T) {
	harness.Has(t, strings.Join(slices.Collect(maps.Keys(render(t, least))), " "), "!Ingress", "!ServiceMonitor", "!PrometheusRule")
	all := render(t, least, extras)

	rules := all["PrometheusRule mail-postroad"]
	rules.has(t, "spec", harness.ReadFile(t, "../../../deploy/monitoring/alerts.yml"))
	rules.has(t, "metadata.labels.release", "prometheus")
	monitor := all["ServiceMonitor mail-postroad"]
	service := all["Service mail-postroad-nodes"]
	if !monitor.at("spec.selector.matchLabels").selects(service.at("metadata.labels")) {
		t.Error("the ServiceMonitor does not select the Service of the nodes")
	}
	if job := service.at("metadata.labels").field(monitor.at("spec.jobLabel").String()); job.String() != "postroad" {
		t.Errorf("the alerts need the job postroad, not %s", job)
	}
	service.at("spec.ports").named(monitor.at("spec.endpoints.0.port").String()).has(t, "port", "9691")

	backend := all["Ingress mail-postroad-console"].at("spec.rules.0.http.paths.0.backend.service")
	console := all["Service "+backend.at("name").String()]
	console.at("spec.ports").named(backend.at("port.name").String()).has(t, "port", "9692")
	console.has(t, "metadata.annotations", "{a: b}")
	parse(t, all["ConfigMap mail-postroad"].at("data").field("settings.yaml").String()).has(t, "consoleNames", "[console.example.com]")
}

func TestWrongValuesAreRefused(t *testing.T) {
	for values, want := range map[string]string{
		"replica: 3":                         "replica",
		"replicas: -1":                       "replicas",
		"domain: ''":                         "domain is required",
		"admin: ada@example.com":             "admin",
		"provider: ses":                      "amazon-ses",
		"relayNetworks: 10.0.0.0/8":          "relayNetworks",
		"relayNetworks: [office]":            "relayNetworks",
		"providerSecretFile: /etc/password":  "/run/secrets/postroad",
		"image: {tags: latest}":              "tags",
		"ingress: {enabled: true}":           "enabled",
		"ingress: {host: 'https://a.test'}":  "host",
		"persistence: {size: 8 GB}":          "size",
		"objects: [{kind: Account, sec: 1}]": "sec",
	} {
		if err := template(t, source, least, values).Says(1, want); err != nil {
			t.Errorf("%s: %v", values, err)
		}
	}
}

func TestSchemaHasTheChoicesOfInit(t *testing.T) {
	schema := parse(t, harness.ReadFile(t, source+"/values.schema.json"))
	commands := harness.ReadFile(t, filepath.Join(harness.Root(t), "docs/reference/commands.md"))
	_, flags, _ := strings.Cut(commands, "### postroad init\n")
	for _, name := range []string{"provider", "channel"} {
		choices := regexp.MustCompile("`--" + name + " string`.*: (.*) \\|").FindStringSubmatch(flags)
		want := append(regexp.MustCompile(", | or ").Split(choices[1], -1), "")
		var got []string
		for _, choice := range schema.at("properties." + name + ".enum").items() {
			got = append(got, choice.String())
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("the schema has %q for %s, and init has %q", got, name, want)
		}
	}
}

func TestObjectsOfTheGuideAreValid(t *testing.T) {
	objects := render(t, guide(t))["ConfigMap mail-postroad"].at("data").field("objects.yaml").String()
	harness.Has(t, objects, "kind: Account")
	harness.Ctl(t, objects, "check", "-f", "-").OK(t)
}

func TestVersionIsThatOfThePrograms(t *testing.T) {
	number := regexp.MustCompile(`const Number = "(.*)"`).FindStringSubmatch(harness.ReadFile(t, "../../../cmd/buildinfo/buildinfo.go"))[1]
	chart := parse(t, harness.ReadFile(t, source+"/Chart.yaml"))
	chart.has(t, "version", number)
	chart.has(t, "appVersion", number)
}

// The packed chart names the packed image, and has the alerts themselves in place of the link to them.
func TestRelease(t *testing.T) {
	out := t.TempDir()
	harness.Command(t, "", "env", "ARCH=arm64", "../../../deploy/package/build.sh", "v1.2.0-dev+3f9a1c2e", out, "chart", "image").OK(t)
	const image = "postroad:1.2.0-dev-3f9a1c2e"
	chart := filepath.Join(out, "postroad-1.2.0-dev+3f9a1c2e.tgz")
	harness.Has(t, template(t, chart, least, extras).OK(t).Stdout, `image: "`+image+`"`, "alert: PostroadNodeDown")
	harness.Has(t, harness.Command(t, "", "tar", "-xOf", filepath.Join(out, "postroad-image_1.2.0-dev+3f9a1c2e_arm64.tar"), "manifest.json").OK(t).Stdout, image)
}
