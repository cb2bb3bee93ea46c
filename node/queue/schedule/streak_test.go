package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/queue/hold"
)

func TestAnEndedStreakIsNoObstacleToNewMail(t *testing.T) {
	g := newGateway(t)
	for range hold.SameInARow {
		g.send(saysNo)
	}
	g.want(len(g.Obstacles(g.key, g.hop, "", g.now)), 1)
	g.send(saysOK)
	g.want(len(g.Obstacles(g.key, g.hop, "", g.now)), 0)
}
