package steward

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/container"
)

// task is something that a steward does in each round.
type task struct {
	name string
	// patience is how long the task may fail before doctor hears of it. Pods that come and go cause short failures.
	patience time.Duration
	cure     string
}

const inTheLog = "The log of the pod's container steward has the details."

func taskKubernetes() task {
	return task{"reading the release", time.Minute, "Check that the pod may reach the API server of Kubernetes, and that the chart's Role is in place. Mail flows meanwhile."}
}
func taskPod() task    { return task{"setting the pod up", 30 * time.Second, inTheLog} }
func taskMember() task { return task{"running the member of etcd", time.Minute, inTheLog} }
func taskEtcd() task {
	return task{"reaching etcd", 3 * time.Minute, "Check with `kubectl get pods` that the first three pods run. Mail flows meanwhile."}
}
func taskJoin() task {
	return task{"joining the organisation", 3 * time.Minute, "Check with `kubectl get pods` that the first three pods run. " + inTheLog}
}
func taskBackups() task { return task{"copying the backup into its Secret", time.Minute, inTheLog} }
func taskValues() task {
	return task{"applying the values", 10 * time.Second, "Correct the values of the chart, which are then applied by themselves. The earlier configuration stays in use."}
}
func taskRoots() task {
	return task{"publishing ca.crt", 3 * time.Minute, "Run `helm upgrade` with the chart of this version, which makes the ConfigMap and the right to fill it. Mail flows meanwhile."}
}

// taskRecall takes the place of taskLeave while Kubernetes forbids a step. It has little patience, because waiting does not help.
func taskRecall() task {
	return task{"starting or deleting a surplus pod", 10 * time.Second, "Keep the pod's volume. Set the value rbac.createPods to true, and check that the quotas " +
		"and policies of the namespace admit the pod. Or raise replicas as the finding says, and lower it again when `postroad steward --settled` succeeds. " +
		"If the finding says that a pod cannot be deleted, delete it with `kubectl delete pod`."}
}
func taskLeave() task {
	return task{"removing surplus pods", 3 * time.Minute, "Run `kubectl describe pod` for the surplus pod, and read the log of its container steward. " +
		"Mail may wait on its volume, so delete its claim only if that volume is gone for good."}
}

const (
	// lossShownFor is how long doctor tells of mail that may have been lost.
	lossShownFor = 24 * time.Hour
	// maxReason keeps values with a thousand mistakes out of findings and notices. The log has them all.
	maxReason = 1000
)

// progress is the output of a command. It is in the log already, and changes all the time.
type progress struct{ text string }

func (p progress) Error() string { return p.text }

// failure is a task that has failed in each round since some time.
type failure struct {
	task
	since time.Time
	err   error
}

// failures are those of the last round, in the order of their tasks.
type failures []failure

func (all failures) of(t task) (failure, bool) {
	for _, f := range all {
		if f.task == t {
			return f, true
		}
	}
	return failure{}, false
}

// troubles returns what doctor is to show.
func (all failures) troubles(losses []loss, now time.Time) (found []container.Trouble) {
	for _, f := range all {
		if now.Sub(f.since) < f.patience {
			continue
		}
		reason := strings.ReplaceAll(f.err.Error(), "\n", "; ")
		if len(reason) > maxReason {
			reason = strings.ToValidUTF8(reason[:maxReason], "") + " (the log has the rest)"
		}
		found = append(found, container.Trouble{Text: "The steward fails at " + f.name + ": " + reason, Cure: f.cure})
	}
	for _, l := range losses {
		if now.Sub(l.At) < lossShownFor {
			found = append(found, container.Trouble{Text: l.Text, Past: true,
				Cure: "Ask the senders of that time to check their mail. The warning ends a day after " + l.At.Format(time.RFC3339) + "."})
		}
	}
	return found
}

// note records the result of a task in this round, and reports whether it has succeeded.
func (s *steward) note(t task, err error) bool {
	if err == nil {
		return true
	}
	f, failedBefore := s.before.of(t)
	if !failedBefore {
		f = failure{task: t, since: time.Now()}
	}
	_, logged := errors.AsType[progress](err)
	if !logged && (!failedBefore || f.err.Error() != err.Error()) {
		s.say("Not finished with %s: %v", t.name, err)
	}
	f.err = err
	s.failures = append(s.failures, f)
	return false
}

// report tells the node's doctor of the failures of this round.
func (s *steward) report() {
	var all roster
	if s.charter != nil {
		all = s.charter.roster
	}
	now := time.Now()
	text, _ := json.Marshal(append(s.failures.troubles(all.Losses, now), s.warnOfRemains(all, s.replicas, now)...)) // it has only strings
	if err := writeChanged(filepath.Join(nodeFolder, container.TroublesFile), text); err != nil {
		s.say("Doctor cannot be told of the steward's state: %v", err)
	}
}

func (s *steward) say(format string, args ...any) { fmt.Fprintf(s.log, format+"\n", args...) }
