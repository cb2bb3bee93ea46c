//go:build integration

package roles

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// changedObjects lists the objects of all admin_change events in a log.
func changedObjects(log string) func() string {
	return func() string {
		var all []string
		for line := range strings.Lines(harness.File(log)()) {
			var e struct{ Objects []string }
			if strings.Contains(line, `"admin_change"`) && json.Unmarshal([]byte(line), &e) == nil {
				all = append(all, e.Objects...)
			}
		}
		return "[" + strings.Join(all, " ") + "]"
	}
}

// A member of etcd makes a signed change, and the node makes an unsigned one itself.
func TestLogsNameTheChangedObjects(t *testing.T) {
	w := &world{T: t, Cluster: harness.UpNotStrict(t, "unsigned changes are logged too", harness.Demo(t))}
	ada := w.issue(filepath.Dir(w.Endpoints().Admin.CA), "--admin", "ada")
	memberLog, _ := w.RestartEtcd()
	var want []string
	for name, c := range map[string]caller{"signed": ada, "unsigned": {}} {
		file := harness.TempFile(t, "{kind: RoutingGroup, name: "+name+"}")
		harness.Eventually(t, time.Minute, func() error { return w.ctl(c, "apply", "-f", file, "--dry-run") })
		for _, step := range []struct {
			command string
			changes bool
		}{
			{"apply -f " + file, true}, {"apply -f " + file, false},
			{"patch RoutingGroup " + name + " description=new", true},
			{"delete RoutingGroup " + name + " --dry-run", false}, {"delete RoutingGroup " + name, true},
		} {
			harness.Must(t, w.ctl(c, strings.Fields(step.command)...))
			if step.changes {
				want = append(want, "RoutingGroup/"+name)
			}
		}
	}
	for _, log := range []string{w.Node("paris-1").Log, memberLog} {
		harness.Shows(t, 20*time.Second, changedObjects(log), "["+strings.Join(want, " ")+"]")
	}
}
