package steward

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/postroad/postroad/cmd/postroad/steward/kube"
	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/store/etcd"
)

const (
	// busyPause lies between rounds for the first minutes in which something is left to do, and idlePause otherwise.
	busyPause = time.Second
	busyFor   = 3 * time.Minute
	idlePause = 5 * time.Second
	// lingerFor is how long a stopping pod serves on, until Services and load balancers send it no more clients.
	lingerFor = 10 * time.Second
	// leaveWithin is how long a stopping pod tries to leave, or to get second copies for its mail. The rest of the chart's
	// grace period is for the node's stop.
	leaveWithin = 100 * time.Second
)

// steward is the state of one pod's rounds. Only one goroutine uses it.
type steward struct {
	release
	self    int
	program string
	kube    *kube.Client
	log     io.Writer

	// These are what Kubernetes last said. set is nil and replicas is 0 after an uninstall.
	set      *kube.StatefulSet
	replicas int
	charter  *charter
	values   values
	// recalled says that this pod was started only to leave, and lostPods are the surplus pods without a volume.
	recalled bool
	lostPods []int

	volume   volume
	member   etcdMember
	removal  removal
	removals int
	attempt  attempt
	shipped  shipment
	stock    stock
	// emptied says that the removal of this pod has seen its node without mail.
	emptied bool

	admin     *trust.Identity
	directory *etcd.Directory
	endpoints []string
	// hasServer says that etcd has had the pod's Server in this run, so it admits the pod's member.
	hasServer bool
	// alarm is the node's last word on a lost volume, and lossKnown says that no more is to come.
	alarm     string
	lossKnown bool

	// stopping is when the pod was told to stop, or zero.
	stopping         time.Time
	failures, before failures
}

func newSteward(log io.Writer) (*steward, error) {
	client, err := kube.InCluster()
	if err != nil {
		return nil, err
	}
	s := &steward{kube: client, log: log}
	hostname, errName := os.Hostname()
	program, errProgram := os.Executable()
	if err := errors.Join(errName, errProgram); err != nil {
		return nil, err
	}
	s.program = program
	resolvConf, _ := os.ReadFile("/etc/resolv.conf") // without it, names end in .svc
	s.release, s.self, err = releaseOf(hostname, client.Namespace, string(resolvConf))
	return s, err
}

// Run is the steward of this pod. After ctx has ended, it returns as soon as the pod may stop.
func Run(ctx context.Context, log io.Writer) error {
	s, err := newSteward(log)
	if err != nil {
		return err
	}
	releaseNode, err := container.MarkSteward(nodeFolder)
	if err != nil {
		return err
	}
	work := context.WithoutCancel(ctx)
	for s.round(work); !s.finished(work); s.round(work) {
		if s.stopping.IsZero() && !pace.Sleep(ctx, s.pause()) {
			s.stopping = time.Now()
			s.say("Stopping in %v, when no more clients come.", lingerFor)
		}
		if !s.stopping.IsZero() {
			pace.Sleep(work, busyPause)
		}
	}
	s.endRemoval()
	if s.seated() {
		if err := s.noteRemains(work, s.stock.remains); err != nil {
			s.say("The other pods cannot be told of that mail: %v", err)
		}
	}
	err = releaseNode()
	s.member.end()
	return err
}

func (s *steward) pause() time.Duration {
	recent := slices.ContainsFunc(s.failures, func(f failure) bool { return time.Since(f.since) < busyFor })
	awaitsTurn := s.charter != nil && s.charter.Applied != s.values.digest && s.attempt.err == nil
	if recent || awaitsTurn || s.alarm != "" {
		return busyPause
	}
	return pace.Aligned(idlePause)
}

func (s *steward) wanted() bool { return s.self < s.replicas }

// stays reports whether this pod is wanted and is not about to give way to its successor.
func (s *steward) stays() bool { return s.wanted() && s.stopping.IsZero() && !s.recalled }

// founds reports whether this pod is to begin a new etcd.
func (s *steward) founds() bool { return s.self == 0 && s.wanted() && !s.charter.Founded }

// seated reports whether this pod has begun to join, and has not finished leaving.
func (s *steward) seated() bool {
	if s.charter == nil {
		return false
	}
	_, seated := s.charter.Seats[s.self]
	return seated
}

// leaving reports whether this pod is surplus and still has a seat.
func (s *steward) leaving() bool {
	return s.charter != nil && slices.Contains(s.charter.surplus(s.replicas), s.self)
}

// unvisited reports whether no new clients come to this pod.
func (s *steward) unvisited(now time.Time) bool {
	return s.recalled || !s.stopping.IsZero() && now.Sub(s.stopping) >= lingerFor
}

// finished reports whether the pod may stop. It looks at the pod's mail first, once no more clients come.
func (s *steward) finished(ctx context.Context) bool {
	if s.stopping.IsZero() || !s.unvisited(time.Now()) {
		return false
	}
	if s.seated() {
		s.takeStock(ctx)
	}
	return s.mayStop(time.Now())
}

func (s *steward) mayStop(now time.Time) bool {
	if s.stopping.IsZero() || !s.unvisited(now) {
		return false
	}
	busy := s.leaving() || s.seated() && s.awaitsCopies(now)
	return !busy || now.Sub(s.stopping) >= leaveWithin
}

// round takes the steps that are due.
func (s *steward) round(ctx context.Context) {
	s.before = s.failures
	s.failures = nil
	defer s.report()
	if !s.note(taskKubernetes(), s.look(ctx)) {
		if s.charter != nil && s.admin != nil { // certificates and etcd must outlast an API server that is down
			s.note(taskPod(), s.certify())
			s.note(taskMember(), s.runMember(ctx))
		}
		return
	}
	departures := s.dismissRecalled(ctx)
	defer func() {
		if errors.Is(departures, kube.ErrForbidden) {
			s.note(taskRecall(), departures)
		} else {
			s.note(taskLeave(), departures)
		}
	}()
	if s.removal.ordinal == s.self && !s.leaving() {
		s.endRemoval()
	}
	if !s.wanted() && !s.leaving() {
		return
	}
	if !s.note(taskPod(), s.setUp(ctx)) {
		return
	}
	s.note(taskMember(), s.runMember(ctx))
	s.note(taskBackups(), s.shipBackup(ctx))
	if s.wanted() {
		s.note(taskRoots(), s.publishRoots(ctx))
		departures = errors.Join(departures, s.recallAbsent(ctx))
	}
	departures = errors.Join(departures, s.withEtcd(ctx))
}

// look reads the release from Kubernetes.
func (s *steward) look(ctx context.Context) (err error) {
	if s.volume.ID == "" {
		if s.volume, err = readVolume(); err != nil {
			return err
		}
	}
	set, err := s.kube.StatefulSet(ctx, s.name)
	if err != nil {
		return err
	}
	s.set = set
	s.replicas = 0
	if set != nil && set.Metadata.DeletionTimestamp == "" {
		s.replicas = set.Spec.Replicas
	}
	if err := s.readValues(ctx); err != nil {
		return err
	}
	return s.readCharter(ctx)
}

// setUp does all that the node needs for its start. It needs no etcd, so mail flows while that is down.
func (s *steward) setUp(ctx context.Context) (err error) {
	if err := s.enrol(ctx); err != nil {
		return err
	}
	if err := s.certify(); err != nil {
		return err
	}
	if s.admin == nil {
		s.admin, err = trust.Load(administratorFiles())
	} else {
		_, err = s.admin.Reload()
	}
	if err != nil {
		return err
	}
	return s.configureNode()
}

// withEtcd takes the steps that need etcd. It returns what is left of the departures of pods.
func (s *steward) withEtcd(ctx context.Context) (departures error) {
	if !s.charter.Founded && !s.founds() {
		s.hasServer = false
		s.note(taskJoin(), fmt.Errorf("the pod %s has not started etcd yet; its container steward logs why", s.pod(0)))
		return nil
	}
	d, err := s.connect(ctx)
	if err == nil && s.founds() {
		err = s.found(ctx, d)
	}
	if !s.note(taskJoin(), err) {
		return nil
	}
	server, err := s.findServer(ctx, d, s.self)
	if err != nil {
		s.note(taskEtcd(), errors.Join(err, s.giveUpEtcd(ctx, s.silence(time.Now()))))
		return nil
	}
	switch {
	case s.stays():
		s.note(taskJoin(), errors.Join(s.join(ctx, d, server), s.noteVote(ctx, d), s.acceptLoss(ctx)))
		s.note(taskValues(), s.followValues(ctx, d))
		return s.removeLost(ctx, d)
	case s.leaving() && s.unvisited(time.Now()):
		return s.leave(ctx, d, server)
	}
	return nil
}

// silence returns for how long etcd has not answered.
func (s *steward) silence(now time.Time) time.Duration {
	if f, silent := s.before.of(taskEtcd()); silent {
		return now.Sub(f.since)
	}
	return 0
}

// connect returns a client for the members that the roster has. It does not wait for them.
func (s *steward) connect(ctx context.Context) (*etcd.Directory, error) {
	members := s.charter.members()
	if s.founds() {
		members = []int{0} // another member may still run with the data of the lost etcd
	}
	endpoints := s.etcdURLs(members)
	if s.directory != nil && slices.Equal(endpoints, s.endpoints) {
		return s.directory, nil
	}
	d, err := etcd.Open(ctx, etcd.Config{Endpoints: endpoints, TLS: s.admin.EtcdTLS(), Organization: s.charter.organization})
	if err != nil {
		return nil, err
	}
	if s.directory != nil {
		_ = s.directory.Close() // nothing is left to say to those members
	}
	s.directory = d
	s.endpoints = endpoints
	return d, nil
}
