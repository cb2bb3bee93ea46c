package setup

import (
	"context"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// warnOfOtherMTA makes one check of doctor for a setup that does not end with all of them.
func (c *ctlRunner) warnOfOtherMTA(ctx context.Context) { c.warnOf(ctx, "--check", doctor.OtherMTA) }

// warnIfHidden names NAT as the cause of a join that fails before it runs doctor.
func (c *ctlRunner) warnIfHidden(ctx context.Context) {
	c.warnOf(ctx, "--one", "--check", doctor.HostHidden)
}

// warnOf prints the faults that doctor finds with these flags.
func (c *ctlRunner) warnOf(ctx context.Context, flags ...string) {
	cmd := c.command(ctx, append([]string{"doctor", "--output", "json"}, flags...)...)
	cmd.Stdout, cmd.Stderr = nil, nil
	answer, _ := cmd.Output() // a failure leaves no findings
	var diagnosis doctorv1.ExamineResponse
	_ = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(answer, &diagnosis)
	for _, line := range otherMTALines(diagnosis.GetFindings()) {
		c.host.say("\n%s", line)
	}
}

// otherMTALines leaves out doctor's count of results, which after one check would read like a verdict on the setup.
func otherMTALines(findings []*doctorv1.Finding) (lines []string) {
	for _, f := range findings {
		switch {
		case isFault(f):
			lines = append(lines, strings.TrimSpace("WARNING: "+f.GetText()+"\n  "+f.GetCure()+"\n  "+f.GetPaste()))
		case doctor.Unknown(f):
			lines = append(lines, "Note: "+f.GetText())
		}
	}
	return lines
}
