package setup

import (
	"bytes"
	"context"

	"github.com/postroad/postroad/node/admin/doctor"
)

// warnOfOtherMTA makes one check of doctor for a setup that does not end with all of them. It is
// silent unless the check finds something, which is when doctor prints the check's code.
func (h *Host) warnOfOtherMTA(ctx context.Context) {
	cmd := h.postroadctl(ctx, "doctor", "--check", doctor.OtherMTA)
	cmd.Stdout, cmd.Stderr = nil, nil
	if said, err := cmd.Output(); err == nil && bytes.Contains(said, []byte(doctor.OtherMTA)) {
		h.say("\n%s", bytes.TrimSpace(said))
	}
}
