package categorize_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

func TestRematchUsesTheSenderAndTheTrustOfTheArrival(t *testing.T) {
	lists := rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"a@shop.example", "@shop.example", "@*.example", "@example.com"}), 0, 2, rapid.ID)
	rapid.Check(t, func(t *rapid.T) {
		draw := func() (*book, []string) {
			shop := restricted("shop", nil, nil)
			shop.GetSmtpConnector().Senders = lists.Draw(t, "senders")
			return listBook(t, shop, restricted("other", lists.Draw(t, "acceptFrom"), lists.Draw(t, "rejectFrom"))), shop.GetSmtpConnector().GetSenders()
		}
		author := mail.Address{Local: rapid.SampledFrom([]string{"a", "b"}).Draw(t, "name"), Domain: "shop.example"}
		env := &mail.Envelope{Author: author, From: mail.Address{Local: "rewritten", Domain: "example.com"}, Trusted: rapid.Bool().Draw(t, "trusted")}
		b, _ := draw()
		first, err := categorize.New(b, mail.GUID{}).Resolve(env)
		if err != nil {
			t.Fatal(err)
		}
		entries := func(ids []uint64) []uint64 {
			return slices.DeleteFunc(ids, func(id uint64) bool { return id == mail.UntrustedSender })
		}
		queued := first.Sender
		for range 3 {
			if same, _ := categorize.New(b, mail.GUID{}).Rematch(b.conf.SenderLists(), env, queued); same != queued {
				t.Fatalf("without a change, %x became %x", queued, same)
			}
			var senders []string
			b, senders = draw()
			if queued, err = categorize.New(b, mail.GUID{}).Rematch(b.conf.SenderLists(), env, queued); err != nil {
				t.Fatal(err)
			}
			arrival, later := queued.Split()
			listed := slices.ContainsFunc(slices.Concat(arrival, later), func(id uint64) bool { return slices.Contains(directory.SenderIDs(senders), id) })
			if got := listed && !slices.Contains(arrival, mail.UntrustedSender); got != (env.Trusted && b.names(senders, author)) {
				t.Fatalf("the match with %v is %v", senders, got)
			}
			if !slices.Equal(entries(arrival), entries(first.Sender.IDs())) {
				t.Fatal("the restrictions of the other connector see other entries than on arrival")
			}
		}
	})
}
