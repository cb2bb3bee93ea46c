package console

import (
	"net/http"
	"regexp"
	"slices"
	"testing"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/store/directory"
)

const applicationTask = "/tasks/application"

// applicationRig has the Server relay-0 and these virtual servers.
func applicationRig(t *testing.T, at container.Place, listeners string) *formsRig {
	c := newFormsRig(t)
	c.console.cfg.Place = func() container.Place { return at }
	delete(c.stored, directory.Key{Kind: directory.KindVirtualServer, Name: "mx"})
	for _, o := range decoded(t, "{kind: Server, name: relay-0, spec: {routingGroup: b, fqdn: host.example.test}}\n---\n"+listeners) {
		c.stored[directory.KeyOf(o)] = o
	}
	return c
}

func (c *formsRig) reviewShop() reply {
	return c.send(applicationTask, c.get(trust.RoleAdmin, applicationTask), "name", "shop", "sender", "shop@example.test").is(http.StatusOK)
}

func TestAnApplicationGetsItsKeyOnce(t *testing.T) {
	c := applicationRig(t, container.Place{}, "{kind: VirtualServer, name: submission, spec: {routingGroup: b, preset: submission}}")
	for want, typed := range map[string][2]string{
		"Account/ann exists already": {"ann", "a@example.test"}, "Recipient/lee exists already": {"lee", "a@example.test"},
		"cannot be the name": {"web shop", "a@example.test"}, "is not a mail address": {"shop", "*"},
	} {
		c.send(applicationTask, reply{}, "name", typed[0], "sender", typed[1]).is(http.StatusBadRequest).has(want)
	}
	c.post(trust.RoleHelpDesk, applicationTask, nil).is(http.StatusForbidden)
	review := c.reviewShop().lacks("prk_")
	done := c.send(applicationTask, review).is(http.StatusOK).has("The HTTP API is off", "BEGIN CERTIFICATE")
	if got := done.header.Get("Cache-Control"); got != "no-store" {
		t.Errorf("the page with the key has Cache-Control %q", got)
	}
	secret := regexp.MustCompile(`prk_\w+`).FindString(done.body)
	if link := regexp.MustCompile(`(href|action)="[^"]*prk_`).FindString(done.body); link != "" {
		t.Errorf("the key is in an address: %s", link)
	}
	c.send(applicationTask, review).is(http.StatusBadRequest).has("exists already").lacks("prk_") // the page is reloaded

	shop := c.stored[directory.Key{Kind: directory.KindAccount, Name: "shop"}]
	conf, err := directory.NewConfiguration(1, []*directory.Object{shop})
	if err != nil {
		t.Fatal(err)
	}
	if _, found := conf.APIKey(secret); !found || !slices.Equal(shop.GetAccount().GetSendAs(), []string{"shop@example.test"}) {
		t.Errorf("the page shows the key %q, and the account is %v", secret, shop)
	}
}

func TestTheSettingsOfAnApplicationFitTheInstallation(t *testing.T) {
	const (
		mx     = "{kind: VirtualServer, name: mx, spec: {routingGroup: b, authentication: {noBasic: true}}}\n---\n"
		ofInit = mx + "{kind: VirtualServer, name: submission, spec: {routingGroup: b, preset: submission"
		ofPods = ofInit + `, fqdn: relay.example.test, api: {bindings: [":8587"]}`
		public = ", tls: {certificateFile: /tls.crt, keyFile: /tls.key}}}"
		ca     = "BEGIN CERTIFICATE"
	)
	pod := container.Place{Kind: container.Pod, Namespace: "post"}
	for name, c := range map[string]struct {
		at        container.Place
		listeners string
		has       []string
		lacks     string
	}{
		"package":              {container.Place{}, ofInit + "}}", []string{">host.example.test<", ">587<", ">STARTTLS<", ca}, "publish"},
		"image":                {container.Place{Kind: container.Image}, ofInit + "}}", []string{">host.example.test<", "-p 587:587"}, "api-url"},
		"chart":                {pod, ofPods + "}}", []string{">relay.post.svc<", ">587<", ">https://relay.post.svc:8587/v1/messages<", ca}, "publish"},
		"chart with tlsSecret": {pod, ofPods + public, []string{">relay.example.test<", "must lead to the Service relay.post.svc"}, ca},
		"implicit TLS":         {container.Place{}, mx + "{kind: VirtualServer, name: s, spec: {server: relay-0, preset: submissions" + public, []string{">465<", "Implicit TLS"}, ca},
		"API beside it": {container.Place{}, ofInit + "}}\n---\n" +
			`{kind: VirtualServer, name: a, spec: {server: relay-0, preset: submission, bindings: ["127.0.0.1:2587"], api: {bindings: [":8587"]}}}`,
			[]string{">587<", "https://host.example.test:8587/"}, "2587"},
	} {
		t.Run(name, func(t *testing.T) {
			r := applicationRig(t, c.at, c.listeners)
			r.send(applicationTask, r.reviewShop()).has(c.has...).lacks(c.lacks)
		})
	}
	demo := applicationRig(t, container.Place{}, ofInit+"}}")
	demo.console.cfg.Node = "relay-0" // its certificate lacks the fqdn
	demo.cookies[trust.RoleAdmin] = demo.signIn(rigUser(trust.RoleAdmin))
	demo.send(applicationTask, demo.reviewShop()).has(">localhost<").lacks("host.example.test")
	closed := applicationRig(t, container.Place{}, ofInit+", state: stopped}}")
	closed.send(applicationTask, reply{}, "name", "shop", "sender", "shop@example.test").has("No running virtual server offers SMTP AUTH").lacks("Apply")
}
