package deliver

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
)

// Bound on a header that is rewritten, converted or signed for a host: 2 MiB. Above 64 KiB it claims 16 times its size from
// the share for accepted mail. Beyond the bound, the mail waits for memory.
func TestLargeHeaderWaitsForMemoryOnlyIfItIsRead(t *testing.T) {
	large := strings.Repeat("X-Padding: x\r\n", 10_000) + body
	for _, c := range []struct {
		signs, busy bool
		want        string
	}{{true, true, "deferred 4.3.0"}, {true, false, "delivered 2.0.0"}, {false, true, "delivered 2.0.0"}} {
		synctest.Test(t, func(t *testing.T) {
			d := &pipeDialer{server: (&fake{}).serve}
			o := Options{Hostname: "me.example", Dialer: d, Memory: budget.New(1 << 20)}
			if c.signs {
				o.Sign = func(_ *mail.Envelope, content mail.Content, _ bool) (mail.Content, error) {
					_, err := header.Of(content)
					return content, err
				}
			}
			if c.busy {
				other, _ := o.Memory.Take(t.Context(), budget.Accepted, "", 1<<20)
				defer other.Release()
			}
			feed := newFeed(t, message(large, "one@x.example"), message(large, "two@x.example"), message(body+large, "small@x.example"))
			if err := New(o).Serve(t.Context(), smartHost(), feed); err != nil {
				t.Error(err)
			}
			d.wg.Wait()
			feed.expect(map[string]string{"one@x.example": c.want, "two@x.example": c.want, "small@x.example": "delivered 2.0.0"})
		})
	}
}
