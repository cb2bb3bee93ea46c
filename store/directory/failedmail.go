package directory

import (
	"cmp"
	"time"
)

// FailedMail is the setting failedMail of the Organization, with its defaults filled in.
type FailedMail struct {
	Keep           bool
	MaxAge         time.Duration
	MaxDiskPercent int64
}

// FailedMail says whether and how long servers keep the mail that has failed on them.
func (c *Configuration) FailedMail() FailedMail {
	f := c.Organization().Spec.GetFailedMail()
	keep := f == nil || f.Keep == nil || f.GetKeep()
	return FailedMail{keep, durationOr(f.GetMaxAge(), 7*24*time.Hour), int64(cmp.Or(f.GetMaxDiskPercent(), 10))}
}
