package ldap

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	goldap "github.com/go-ldap/ldap/v3"
)

func TestOwnFailuresAreForgottenAsTheDomainForgetsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const window = 30 * time.Minute
		v := newVerdicts()
		for i, step := range []struct {
			after  time.Duration
			result error
			want   int64
		}{{0, errWrong, 1}, {window - time.Second, errWrong, 2}, {0, errBroken, 2}, {window + time.Second, errWrong, 1}, {0, nil, 0}} {
			time.Sleep(step.after)
			_ = v.try(t.Context(), "ada", "", fmt.Sprint(i), func(bool) (time.Duration, error) {
				v.failuresOf("ada", window) // as spare does
				if errors.Is(step.result, errWrong) {
					return refusalLasts, step.result
				}
				return 0, step.result
			})
			if got := v.failuresOf("ada", window); got != step.want {
				t.Errorf("step %d: %d failures, want %d", i, got, step.want)
			}
		}
	})
}

func TestBlindShare(t *testing.T) {
	for threshold, want := range map[int64]int64{1: 1, 2: 1, 3: 2, 5: 2, 10: 4, 50: 24} {
		if got := blindShare(threshold); got != want {
			t.Errorf("of %d failures a process takes %d, want %d", threshold, got, want)
		}
	}
}

func TestARefusedBindRepeatsNoPassword(t *testing.T) {
	answer := &goldap.Error{ResultCode: goldap.LDAPResultOther, Err: errors.New("cannot bind with Zq7xK9 (WnE3eEs5)")}
	if text := (access{password: "Zq7xK9"}).bindError(nil, answer).Error(); !strings.Contains(text, "cannot bind with [secret] ([secret])") {
		t.Error(text)
	}
}
