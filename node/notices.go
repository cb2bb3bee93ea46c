package node

import (
	"os"
	"path/filepath"
	"strconv"

	"github.com/postroad/postroad/node/alerting"
	"github.com/postroad/postroad/node/alerting/troubles"
)

// noticeSpeedVariable lets end-to-end tests divide the waiting times of notices, and the times for which a node reports its kills.
const noticeSpeedVariable = "POSTROAD_TEST_NOTICE_SPEED"

// noticeSpeed returns zero for the real speed.
func noticeSpeed() int {
	speed, _ := strconv.Atoi(os.Getenv(noticeSpeedVariable))
	return speed
}

func (n *Node) newNotifier(v view) *alerting.Notifier {
	return alerting.New(alerting.Config{
		Server: n.cfg.Name, File: filepath.Join(n.cfg.Data, "notices"), Directory: v.catalog.Config, Channels: v.stages.Channels,
		Speed: troubles.Speed(noticeSpeed()), Logger: n.log.Named("notice"),
	})
}
