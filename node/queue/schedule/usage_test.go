package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/quota"
)

func TestWhoReportsTheMailOfAFormerBridgehead(t *testing.T) {
	senior, otherGroup := mail.GUID{2}, mail.GUID{3}
	for name, c := range map[string]struct {
		older    bool
		silence  int64
		group    mail.GUID
		reported int
	}{
		"the senior peer does":                    {},
		"the senior peer keeps no counts":         {older: true, reported: 5},
		"the senior peer is silent":               {silence: minute, reported: 5},
		"another routing group has sent the mail": {older: true, group: otherGroup},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOutbox(t)
			o.limit(quota.Account{MessagesPerDay: 100, Peers: []mail.GUID{senior}, Senior: 1, OtherGroups: []mail.GUID{otherGroup}})
			former := quota.Count{Account: "plan", Server: mail.GUID{9}, Group: c.group, Run: 1, Version: 1, Day: quota.Uses{{At: o.now, Messages: 5}}}
			o.HearUsage(Report{Server: senior, Older: c.older, Usage: []Usage{{Account: "plan"}}, Counts: []quota.Count{former}}, o.now)
			o.want(o.UsageFor(senior, o.now+c.silence)[0].Day.Since(0).Messages, c.reported)
		})
	}
}
