//go:build integration

package monitoring

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// query is PromQL with the text that shows its labels: a legend, or the annotations of an alert.
type query struct{ where, expr, text string }

func queries(t *testing.T) (all []query) {
	for _, r := range rules(t) {
		all = append(all, query{r.Alert, r.Expr, r.Annotations["summary"] + r.Annotations["description"]})
	}
	files, _ := filepath.Glob(shipped(t, "grafana/*.json"))
	if len(files) < 3 {
		t.Fatalf("the dashboards are %v", files)
	}
	for _, file := range files {
		var d struct {
			Templating struct {
				List []struct{ Name, Type, Query string }
			}
			Panels []struct {
				Title      string
				Datasource struct{ UID string }
				Targets    []struct{ Expr, LegendFormat string }
			}
		}
		if err := json.Unmarshal([]byte(harness.ReadFile(t, file)), &d); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		// Grafana fills in only a variable of this type in the files that it is provisioned with.
		if v := d.Templating.List[0]; v.Name != "datasource" || v.Type != "datasource" {
			t.Errorf("%s: the first variable is %+v", file, v)
		}
		for _, v := range d.Templating.List[1:] {
			m := regexp.MustCompile(`^label_values\((.*), (\w+)\)$`).FindStringSubmatch(v.Query)
			all = append(all, query{filepath.Base(file) + ": $" + v.Name, m[1], "{{" + m[2] + "}}"})
		}
		for _, p := range d.Panels {
			if p.Datasource.UID != "${datasource}" {
				t.Errorf("%s: %s has the data source %q", file, p.Title, p.Datasource.UID)
			}
			for _, target := range p.Targets {
				all = append(all, query{filepath.Base(file) + ": " + p.Title, target.Expr, target.LegendFormat})
			}
		}
	}
	return all
}

// prometheus is the address of a Prometheus that scrapes a cluster.
type prometheus string

func startPrometheus(t *testing.T, c *harness.Cluster) prometheus {
	var targets []string
	for _, n := range c.Endpoints().Nodes {
		targets = append(targets, n.Metrics)
	}
	config := fmt.Sprintf("scrape_configs: [{job_name: postroad, scrape_interval: 2s, static_configs: [{targets: ['%s']}]}]", strings.Join(targets, "', '"))
	address := fmt.Sprint("127.0.0.1:", harness.Ports(t, 1))
	harness.Start(t, exec.Command(program(t, "prometheus"), "--config.file", harness.TempFile(t, config),
		"--storage.tsdb.path", t.TempDir(), "--web.listen-address", address, "--log.level", "error"))
	return prometheus(address)
}

// ask returns the labels of each series in the result of a query.
func (p prometheus) ask(expr string) (series []map[string]string, err error) {
	resp, err := http.PostForm("http://"+string(p)+"/api/v1/query", url.Values{"query": {expr}})
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	var answer struct {
		Error string
		Data  struct {
			Result []struct{ Metric map[string]string }
		}
	}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil || answer.Error != "" {
		return nil, fmt.Errorf("%s: %s %v", expr, answer.Error, err)
	}
	for _, r := range answer.Data.Result {
		series = append(series, r.Metric)
	}
	return series, nil
}

var (
	selector  = regexp.MustCompile(`\b((?:postroad|process)_\w+|up\b)({[^}]*})?`)
	matcher   = regexp.MustCompile(`(\w+)(?:=|!=|=~|!~)"([^"]*)"`)
	grouping  = regexp.MustCompile(`\b(?:by|on) \(([^)]*)\)`)
	shownName = regexp.MustCompile(`{{ ?(?:\$labels\.)?(\w+) ?}}`)
)

// withoutSeries are the metrics that need a peer or a key which this test does not have. Their labels are
// taken from the reference, which is made from the source.
var withoutSeries = []string{
	"postroad_rate_limit_exceeded",
	"postroad_source_failed", "postroad_source_held", "postroad_tls_proof_failures_total", "postroad_sender_authentication_total",
	"postroad_dkim_signing_total", "postroad_acme_failing", "postroad_provider_holds", "postroad_link_degraded",
}

// passingValues are values of labels that exist only during a fault, or while mail waits.
var passingValues = []string{`state=failed`, `kind=Remote delivery`}

// labelsOf returns the labels of a metric with their values.
func (p prometheus) labelsOf(t *testing.T, metric string) (map[string][]string, error) {
	labels := map[string][]string{}
	if slices.Contains(withoutSeries, metric) {
		page := []byte(harness.ReadFile(t, filepath.Join(harness.Root(t), "docs", "reference", "metrics.md")))
		m := regexp.MustCompile("(?m)^\\| `" + metric + "{(.*?)}`").FindSubmatch(page)
		if m == nil {
			return nil, fmt.Errorf("the reference has no metric %s", metric)
		}
		for name := range strings.SplitSeq("job,instance,"+string(m[1]), ",") {
			labels[name] = nil
		}
		return labels, nil
	}
	series, err := p.ask(metric)
	if err == nil && len(series) == 0 {
		err = fmt.Errorf("no node has the metric %s", metric)
	}
	for _, s := range series {
		for name, value := range s {
			labels[name] = append(labels[name], value)
		}
	}
	return labels, err
}

// check has Prometheus run a query, and looks for each metric, label and value that it names.
func (p prometheus) check(t *testing.T, q query) error {
	if _, err := p.ask(q.expr); err != nil {
		return err
	}
	known := map[string][]string{}
	for _, s := range selector.FindAllStringSubmatch(q.expr, -1) {
		labels, err := p.labelsOf(t, s[1])
		if err != nil {
			return err
		}
		for _, m := range matcher.FindAllStringSubmatch(s[2], -1) {
			values, has := labels[m[1]]
			for value := range strings.SplitSeq(m[2], "|") {
				if !has || values != nil && !slices.Contains(values, value) && !slices.Contains(passingValues, m[1]+"="+value) {
					return fmt.Errorf("%s has no series with %s=%q", s[1], m[1], value)
				}
			}
		}
		maps.Copy(known, labels)
	}
	if len(known) == 0 {
		return fmt.Errorf("%s names no metric of a node", q.expr)
	}
	for _, g := range grouping.FindAllStringSubmatch(q.expr, -1) {
		for name := range strings.SplitSeq(g[1], ", ") {
			if _, has := known[name]; !has {
				return fmt.Errorf("%s groups by %s, which is no label", q.expr, name)
			}
		}
	}
	for _, m := range shownName.FindAllStringSubmatch(q.text, -1) {
		_, has := known[m[1]]
		if g := grouping.FindStringSubmatch(q.expr); g != nil && strings.HasPrefix(g[0], "by") {
			has = slices.Contains(strings.Split(g[1], ", "), m[1])
		}
		if !has {
			return fmt.Errorf("the result of %s has no label %s", q.expr, m[1])
		}
	}
	return nil
}

// checkQueries holds all alerts and panels against a cluster that has had mail.
func checkQueries(t *testing.T, c *harness.Cluster, p prometheus) {
	variables := strings.NewReplacer("$job", "postroad", "$instance", c.Node("paris-1").Metrics, "$__rate_interval", "1m", "$__range", "6h")
	left := queries(t)
	harness.Eventually(t, time.Minute, func() error {
		var faults []string
		left = slices.DeleteFunc(left, func(q query) bool {
			q.expr = variables.Replace(q.expr)
			err := p.check(t, q)
			if err != nil {
				faults = append(faults, q.where+": "+err.Error())
			}
			return err == nil
		})
		if len(faults) > 0 {
			return fmt.Errorf("%s", strings.Join(faults, "\n"))
		}
		return nil
	})
	for _, wrong := range []query{
		{expr: "sum(postroad_spool_messages"}, {expr: "postroad_spool_message"}, {expr: `postroad_recipients_total{result="sent"}`},
		{expr: `postroad_recipients_total{outcome=~"sent|send"}`}, {expr: "sum by (node) (postroad_spool_messages)"},
		{expr: "sum by (job) (postroad_spool_messages)", text: "{{ $labels.instance }}"},
	} {
		if p.check(t, wrong) == nil {
			t.Errorf("the check finds nothing wrong with %+v", wrong)
		}
	}
}
