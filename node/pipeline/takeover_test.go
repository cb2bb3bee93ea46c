package pipeline

import (
	"errors"
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func TestAdoptWithoutEnvelope(t *testing.T) {
	if _, _, err := newPipeline(t).adopt(mail.GUID{1}, "", []byte("?"), nil, nil, strings.NewReader("")); !errors.Is(err, codec.ErrCorrupt) {
		t.Error(err)
	}
}

// The orders of an owner speak of its next hops and its rules, not of this node's.
func TestViewOfAnOwner(t *testing.T) {
	p := newPipeline(t)
	objs, err := document.DecodeYAML(strings.NewReader(someRules), "rules.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for i, o := range objs {
		o.GetMetadata().Guid = mail.GUID{0xaa, byte(i)}.String()
	}
	conf, err := directory.NewConfiguration(9, append(testnode.ThreeSites(t), objs...))
	if err != nil {
		t.Fatal(err)
	}
	oslo, _ := conf.Server("oslo-1")
	o := viewOf(conf, oslo.GUID, p.member.guid(), p.Rules)
	if len(o.Rules) != 1 || o.Rules[0].Name != "elsewhere" {
		t.Errorf("rules %v", o.Rules)
	}
	if h := o.Hop(mail.Destination{Place: mail.PlaceServer, Server: o.Keeper}, mail.Class{}, nil); h.Kind != mail.HopNode || h.ConnectorName == "" {
		t.Errorf("its way here: %+v", h)
	}
}

// A rule of the owner reads the header of a second copy before the spool has it.
func TestAdoptJudgesTheHeaderAndKeepsTheContent(t *testing.T) {
	const rule = "---\n{kind: MailRule, name: audit, spec: {servers: [edge], match: header.Subject = audit, action: hold}}"
	p := pipelineOf(t, rewritingOrganization+rule)
	owner, _ := p.Catalog.Config().Server("edge")
	stored := codec.EncodeEnvelope(&mail.Envelope{Trusted: true, Recipients: []mail.Recipient{{Address: mail.Address{Local: "b", Domain: "partner.test"}}}})
	for subject, want := range map[string]string{"audit": ondisk.InheritedHold("audit"), "other": ""} {
		content := "Subject: " + subject + "\r\n\r\n" + strings.Repeat("text\r\n", 10_000)
		in, _, err := p.adopt(owner.GUID, "test", stored, nil, nil, strings.NewReader(content))
		if err != nil {
			t.Fatal(err)
		}
		in.Body.Discard()
		env, err := codec.DecodeEnvelope(in.Envelope)
		if err != nil {
			t.Fatal(err)
		}
		if hold := env.Inherited.Parts[len(env.Inherited.Parts)-1].Hold; hold != want || env.Size <= int64(len(content)) {
			t.Errorf("%s: the hold is %q, and %d bytes are left of %d", subject, hold, env.Size, len(content))
		}
	}
}
