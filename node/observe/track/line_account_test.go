package track

import (
	"testing"

	"go.uber.org/zap/zapcore"

	"github.com/postroad/postroad/node/mail"
)

func TestLogLineNamesTheSubmittingAccount(t *testing.T) {
	for kind, want := range map[mail.EventKind][2]any{mail.EventReceive: {"shop", "ci"}, mail.EventRefuse: {}} {
		to := zapcore.NewMapObjectEncoder()
		err := (&line{event: &mail.Event{Kind: kind, Account: "shop", APIKey: "ci"}}).MarshalLogObject(to)
		if got := [2]any{to.Fields["account"], to.Fields["api_key"]}; err != nil || got != want {
			t.Errorf("%v logs %v, want %v; %v", kind, got, want, err)
		}
	}
}
