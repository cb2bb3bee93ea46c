package setup

import (
	"bytes"
	"context"

	"github.com/postroad/postroad/node/admin/doctor"
)

// warnOfOtherMTA makes one check of doctor for a setup that does not end with all of them. It is
// silent unless the check finds something, which is when doctor prints the check's code.
func (c *ctlRunner) warnOfOtherMTA(ctx context.Context) {
	cmd := c.command(ctx, "doctor", "--check", doctor.OtherMTA)
	cmd.Stdout, cmd.Stderr = nil, nil
	if said, err := cmd.Output(); err == nil && bytes.Contains(said, []byte(doctor.OtherMTA)) {
		c.host.say("\n%s", bytes.TrimSpace(said))
	}
}
