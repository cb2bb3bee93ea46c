package issuer

import (
	"os"
	"slices"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/authority/trust"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
)

func TestJoinGivesAHostAllThatItNeeds(t *testing.T) {
	w := newWorld(t)
	w.apply("oslo", "127.0.0.2:6910")
	at := w.place()
	j := must(Join(t.Context(), w.token("oslo", &issuerv1.MemberAddresses{PeerAddress: "10.0.2.1:2380"}), at, nil))
	if j.GetOrganization() != "example" || j.GetFqdn() != "oslo.example.com" || j.GetMember().GetClientAddress() != "127.0.0.2:2379" ||
		!slices.Equal(j.GetEtcdEndpoints(), []string{"https://paris.example.com:2379"}) {
		t.Errorf("the answer is %v", j)
	}
	node := must(trust.Open(at.Node, trust.Folder(at.NodeData)))
	member := must(trust.Open(at.Member, trust.Folder(at.MemberData)))
	for want, id := range map[string]*trust.Identity{"postroad://example/server/oslo": node, "postroad://example/member/oslo": member} {
		if name, err := w.paris.id.Verify(id.Chain()); err != nil || name.String() != want {
			t.Errorf("the issuer sees %s (%v), want %s", name, err, want)
		}
		if _, issuer := id.Issuer(); issuer != "paris" {
			t.Errorf("%s knows the issuer %q", want, issuer)
		}
	}
	if member.Chain()[0].VerifyHostname("10.0.2.1") != nil || node.Chain()[0].VerifyHostname("10.0.2.1") == nil {
		t.Error("the peer address must be in the member's certificate, and only there")
	}
	if got := len(w.paris.Issued()); got != 3 { // the member of paris expired long ago
		t.Errorf("the issuer lists %d certificates, want those of two nodes and a member", got)
	}
}

func TestInterruptedJoinOutlivesItsToken(t *testing.T) {
	w := newWorld(t)
	w.apply("oslo", "127.0.0.2:6910")
	at := w.place()
	w.paris.now = func() time.Time { return time.Now().Add(-2 * day) }
	token := w.token("oslo", nil)
	must(Join(t.Context(), token, at, nil))

	w.paris.now = time.Now
	w.refused(errorOf(Join(t.Context(), token, w.place(), nil)), "the token was used")
	must(Join(t.Context(), token, at, nil))
}

func TestTokenWorksOnce(t *testing.T) {
	w := newWorld(t)
	w.apply("oslo", "127.0.0.2:6910")
	token := w.token("oslo", nil)
	at := w.place()
	must(Join(t.Context(), token, at, nil))
	w.refused(errorOf(Join(t.Context(), token, w.place(), nil)), "the token was used", "postroadctl node add oslo")

	// The same host may ask again, also after the issuer has restarted.
	if err := os.Remove(at.Node.Cert); err != nil {
		t.Fatal(err)
	}
	w.paris.listener.Close()
	w.paris = w.start("paris", w.paris.at)
	token.Address = w.paris.listener.Addr().String()
	w.refused(errorOf(Join(t.Context(), token, w.place(), nil)), "the token was used")
	must(Join(t.Context(), token, at, nil))

	must(w.paris.id.Learn(trust.Record{Withdrawn: []trust.Withdrawal{{Role: trust.RoleServer, Name: "oslo", At: time.Now()}}}))
	w.paris.now = func() time.Time { return time.Now().Add(time.Minute) }
	w.refused(errorOf(Join(t.Context(), token, at, nil)), "was withdrawn")
}

func TestVoidTokens(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(*world, *issuerv1.Token)
		want  string
	}{
		"expired": {func(w *world, _ *issuerv1.Token) {
			w.paris.now = func() time.Time { return time.Now().Add(25 * time.Hour) }
		}, "the token expired at"},
		"replaced":       {func(w *world, _ *issuerv1.Token) { w.token("oslo", nil) }, "a newer token has replaced it"},
		"wrong secret":   {func(_ *world, t *issuerv1.Token) { t.Secret[0]++ }, "the token is not known"},
		"another Server": {func(_ *world, t *issuerv1.Token) { t.Server = "paris" }, "the token is not known"},
		"a later Server": {func(w *world, _ *issuerv1.Token) { w.apply("oslo", "127.0.0.2:6910") }, "was deleted after the token was made"},
		"wrong hash":     {func(_ *world, t *issuerv1.Token) { t.RootHash[0]++ }, "so the token was not sent: its certificate authority has another hash"},
		"another organisation": {func(w *world, t *issuerv1.Token) { t.Address = newWorld(w.T).paris.listener.Addr().String() },
			"so the token was not sent: its certificate authority has another hash"},
		"another node": {func(w *world, t *issuerv1.Token) { t.Address = w.join("berlin").listener.Addr().String() },
			"so the token was not sent: it is berlin, not paris"},
		"the issuer is down": {func(w *world, _ *issuerv1.Token) { w.paris.listener.Close() }, "cannot reach the issuer paris"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.apply("oslo", "127.0.0.2:6910")
			token := w.token("oslo", nil)
			at := w.place()
			c.spoil(w, token)
			w.refused(errorOf(Join(t.Context(), token, at, nil)), c.want)
			if _, err := os.Stat(at.Node.Cert); err == nil {
				t.Error("the host has a certificate")
			}
		})
	}
}

func TestTokenText(t *testing.T) {
	w := newWorld(t)
	text := must(w.paris.CreateToken(t.Context(), &issuerv1.CreateTokenRequest{Server: "paris"})).GetToken()
	if token, err := ParseToken("\ufeff " + text[:40] + "\r\n" + text[40:] + "\r\n"); err != nil || token.GetServer() != "paris" {
		t.Errorf("a wrapped token gives %v, %v", token, err)
	}
	for end := len(tokenPrefix); end < len(text); end++ {
		w.refused(errorOf(ParseToken(text[:end])), "incomplete or mistyped")
	}
	w.refused(errorOf(ParseToken("oslo-1")), "not a join token")
}

func TestNoTokenThatCannotWork(t *testing.T) {
	w := newWorld(t)
	create := func(req *issuerv1.CreateTokenRequest) error { return errorOf(w.paris.CreateToken(t.Context(), req)) }
	w.refused(create(&issuerv1.CreateTokenRequest{Server: "paris", LifetimeMs: (31 * day).Milliseconds()}), "at most 30 days")
	w.refused(create(&issuerv1.CreateTokenRequest{Server: "paris", Member: &issuerv1.MemberAddresses{PeerAddress: "paris"}}), "must be HOST:PORT")
	w.apply("oslo", "oslo.example.com:6910")
	w.refused(create(&issuerv1.CreateTokenRequest{Server: "oslo"}), "no other host can reach the issuer")
	w.apply("paris", "paris.example.com:6910")
	w.change(func() { w.members[0].ClientURLs = []string{"https://127.0.0.1:2379"} })
	w.refused(create(&issuerv1.CreateTokenRequest{Server: "oslo"}), "etcd is known by a loopback address only")
}

func TestFoundCanBeRepeated(t *testing.T) {
	w := newWorld(t)
	key := trust.KeyOf(w.paris.id.Chain()[0])
	record := must(Found(w.root, "paris", nil, nil, w.paris.at, time.Now()))
	if _, grew := w.paris.id.Record().Merge(record); grew || trust.KeyOf(must(trust.Load(w.paris.at.Node)).Chain()[0]) != key {
		t.Error("a second call has made another host authority or another key")
	}
}

func TestDamagedBookStopsNoRenewal(t *testing.T) {
	w := newWorld(t)
	if err := os.WriteFile(w.paris.folder+"/"+bookFile, []byte(`{"tokens": [`), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg := w.paris.cfg
	cfg.Logger = zap.NewNop()
	w.renews(w.renewer(w.paris.id, New(cfg)))
}
