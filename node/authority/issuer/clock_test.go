package issuer

import (
	"testing"
	"time"

	"github.com/postroad/postroad/node/authority/trust"
)

func (h *host) setClock(ahead time.Duration) {
	h.now = func() time.Time { return time.Now().Add(ahead) }
}

// misdate gives a holder the renewal that it stores while both its own clock and the issuer's are
// ahead, and starts it again with the right time.
func (w *world) misdate(files trust.Files, data string, id *trust.Identity) *trust.Identity {
	authority := w.paris.authority
	leaf := must(authority.Renew(id.Chain()[0], time.Now().Add(40*day), 90*day))
	if err := install(files, data, trust.EncodeCertificates(id.ChainOf(leaf, authority.Certificate())...), id.Record()); err != nil {
		w.Fatal(err)
	}
	return must(trust.Open(files, trust.Folder(data)))
}

func TestCertificateFromTheFutureIsRenewed(t *testing.T) {
	w := newWorld(t)
	oslo := w.join("oslo")
	for _, h := range []*host{oslo, w.paris} {
		id := w.misdate(h.at.Node, h.at.NodeData, h.id)
		w.refused(errorOf(w.paris.id.Verify(id.Chain())), "not yet valid")
		r := w.renewer(id, nil)
		if h == w.paris {
			r.Local = h.Issuer
		}
		if !r.due(time.Now()) {
			t.Errorf("the certificate of %s is not due", id.Name)
		}
		w.renews(r)
		must(w.paris.id.Verify(id.Chain()))
	}
}

func TestCertificateFromTheFutureDoesNotEscapeAWithdrawal(t *testing.T) {
	w := newWorld(t)
	oslo := w.join("oslo")
	id := w.misdate(oslo.at.Node, oslo.at.NodeData, oslo.id)
	must(w.paris.id.Learn(trust.Record{Withdrawn: []trust.Withdrawal{{Role: trust.RoleServer, Name: "oslo", At: time.Now()}}}))
	w.refused(w.renewer(id, nil).renew(t.Context()), "certificate withdrawn")
}

func TestHolderKeepsItsCertificateWhileTheIssuersClockIsWrong(t *testing.T) {
	w := newWorld(t)
	oslo := w.join("oslo")
	before := oslo.id.Chain()[0]
	for ahead, refusal := range map[time.Duration]string{100 * day: "not yet valid", -40 * day: "clock has jumped back"} {
		leaf := must(w.paris.authority.Renew(before, time.Now().Add(ahead), 90*day))
		w.refused(oslo.id.Renewed(oslo.id.ChainOf(leaf, w.paris.authority.Certificate())), refusal)
		if !oslo.id.Chain()[0].Equal(before) {
			t.Errorf("a certificate that is off by %v is in use", ahead)
		}
	}
}

func TestIssuerDoubtsAClockThatHasJumped(t *testing.T) {
	w := newWorld(t)
	own := w.renewer(w.paris.id, w.paris.Issuer)
	w.paris.setClock(40 * day)
	w.refused(own.renew(t.Context()), "has jumped by 960h")

	t.Log("a certificate that is of no use by the new clock does not wait, as after a long suspension")
	w.paris.setClock(100 * day)
	must(w.paris.Renew(t.Context(), w.paris.id.Chain()))

	w.paris.setClock(0)
	w.renews(own)
}
