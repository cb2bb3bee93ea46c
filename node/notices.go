package node

import (
	"os"
	"path/filepath"
	"strconv"

	"github.com/postroad/postroad/node/notice"
	"github.com/postroad/postroad/node/notice/troubles"
)

// noticeSpeedVariable lets end-to-end tests divide the waiting times of notices.
const noticeSpeedVariable = "POSTROAD_TEST_NOTICE_SPEED"

func (n *Node) newNotifier(v view) *notice.Notifier {
	speed, _ := strconv.Atoi(os.Getenv(noticeSpeedVariable)) // zero is the real speed
	return notice.New(notice.Config{
		Server: n.cfg.Name, File: filepath.Join(n.cfg.Data, "notices"), Directory: v.catalog.Config, Channels: v.stages.Channels,
		Speed: troubles.Speed(speed), Logger: n.log.Named("notice"),
	})
}
