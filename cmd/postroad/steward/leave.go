package steward

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd"
)

// removal is one run of `postroadctl node remove`. That command can be interrupted and repeated at any point.
type removal struct {
	ordinal int
	process *child
	said    *lastWords
}

// lastWords keeps the end of a command's output, which says what it waits for or why it has failed.
type lastWords struct {
	mu   sync.Mutex
	text []byte
}

func (w *lastWords) Write(p []byte) (int, error) {
	const most = 600
	w.mu.Lock()
	defer w.mu.Unlock()
	w.text = append(w.text, p...)
	w.text = w.text[max(0, len(w.text)-most):]
	return len(p), nil
}

func (w *lastWords) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return strings.TrimSpace(strings.ToValidUTF8(string(w.text), ""))
}

// remove keeps the removal of a pod's Server going. It always returns an error, which says what is left.
func (s *steward) remove(ordinal int, flags ...string) error {
	name := s.pod(ordinal)
	if s.removal.ordinal != ordinal {
		s.endRemoval()
	}
	if s.removal.process.runs() {
		return fmt.Errorf("%s is being removed: %w", name, progress{s.removal.said.String()})
	}
	if !s.charter.mayRemove() {
		return fmt.Errorf("%s can leave only when the member of %s has joined etcd", name, s.pod(0))
	}
	earlier := s.removal.said
	// The attempts go through the staying pods in turn, because one of them may be down.
	through := s.adminAddress(s.removals % s.replicas)
	s.removals++
	s.removal = removal{ordinal: ordinal, said: new(lastWords)}
	args := append([]string{"node", "remove", name, "--yes", "--force", "--reason", directory.ReasonLeaving, "--endpoint", through}, flags...)
	var err error
	s.removal.process, err = startChild(io.MultiWriter(s.log, s.removal.said), filepath.Join(filepath.Dir(s.program), "postroadctl"), args...)
	if err == nil && earlier != nil {
		err = progress{earlier.String()}
	}
	return errors.Join(fmt.Errorf("%s is being removed", name), err)
}

// endRemoval stops a removal. The pod's own steward undoes the rest if that pod is wanted again.
func (s *steward) endRemoval() {
	s.removal.process.end()
	s.removal = removal{}
}

// leave takes this surplus pod out of the organisation. server is nil if etcd has none.
func (s *steward) leave(ctx context.Context, d *etcd.Directory, server *directoryv1.Object) error {
	s.takeStock(ctx)
	if server != nil {
		s.emptied = server.GetServer().GetDrainNote().GetReason() == directory.ReasonEmptied
		return s.remove(s.self)
	}
	if !s.emptied && s.removal.process.runs() {
		return errors.New("the removal has yet to say that it has succeeded")
	}
	s.emptied = s.emptied || s.removal.process != nil && s.removal.process.err == nil
	s.endRemoval()
	if !s.emptied {
		// A missing Server proves nothing about the spool. A backup may lack it, or somebody has removed it as lost.
		return errors.Join(errors.New("the pod joins once more, to hand over any mail"), s.join(ctx, d, nil))
	}
	if err := s.dropMember(ctx, d, s.self); err != nil {
		return err
	}
	if err := s.update(ctx, func(r *roster) { r.setVote(s.self, "") }); err != nil {
		return err
	}
	v := s.volume
	v.Departures++
	if err := errors.Join(s.member.erase(), s.saveVolume(v)); err != nil {
		return err
	}
	if err := s.noteRemains(ctx, remains{Failed: s.stock.Failed, At: time.Now().UTC()}); err != nil {
		return err
	}
	s.say("The pod %s has left the organisation.", s.pod(s.self))
	return s.update(ctx, func(r *roster) { delete(r.Seats, s.self) })
}

// dropMember makes sure that etcd does not count a pod's member. The command misses one if etcd was silent when it began.
func (s *steward) dropMember(ctx context.Context, d *etcd.Directory, ordinal int) error {
	members, err := d.Seats(ctx)
	for _, m := range members {
		if slices.Contains(m.PeerURLs, "https://"+s.address(ordinal, portEtcdPeers)) {
			_, _, err = d.RemoveMember(ctx, strconv.FormatUint(m.ID, 16))
		}
	}
	if errors.Is(err, directory.ErrNotFound) {
		return nil
	}
	return err
}
