package main

import (
	"errors"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestSilentNodeMayHaveApplied(t *testing.T) {
	silence := status.Error(codes.DeadlineExceeded, "")
	f, ok := errors.AsType[*failure](unfinished(silence, false))
	if !ok || f.code != exitUnavailable || !strings.Contains(f.Error(), "may have been written") {
		t.Errorf("after an apply: %v", f)
	}
	if err := unfinished(silence, true); !errors.Is(err, silence) {
		t.Errorf("after a dry run: %v", err)
	}
}
