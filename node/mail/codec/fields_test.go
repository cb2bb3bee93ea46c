package codec_test

import (
	"maps"
	"reflect"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
)

// notStored lists the fields of the envelope that the spool does not keep, and why.
var notStored = map[string]string{
	"API":       "the Received field and tracking keep it",
	"UserID":    "the Received field and tracking keep it",
	"Split":     "only the event of acceptance needs it",
	"APIKey":    "tracking keeps it",
	"TLS":       "tracking keeps it",
	"Subject":   "tracking keeps it",
	"Rewritten": "tracking keeps it",
}

// inSMTP lists the fields that reach the next node in the SMTP dialogue, not in the passport.
var inSMTP = map[string]string{
	"From": "MAIL", "Recipients": "RCPT", "Body": "BODY=", "UTF8": "SMTPUTF8", "Return": "RET=", "EnvelopeID": "ENVID=",
	"RequireTLS": "REQUIRETLS", "DeliverBy": "BY=", "MTPriority": "MT-PRIORITY=",
}

// local lists the fields that do not travel, and why.
var local = map[string]string{
	"ID":            "each node names the message itself",
	"Received":      "each node notes when it accepts the message",
	"MessageID":     "read from the content",
	"Subject":       "read from the content",
	"Size":          "read from the content",
	"LongLines":     "read from the content",
	"Hops":          "read from the content",
	"Returns":       "read from the content",
	"BodyHash":      "made from the content",
	"ClientHost":    "describes this connection; Entry has that of the first node",
	"VirtualServer": "describes this connection; Entry has that of the first node",
	"ClientName":    "describes this connection",
	"FromNode":      "describes this connection",
	"TLS":           "describes this connection",
	"API":           "is about the way into this node",
	"APIKey":        "is about the way into this node",
	"UserID":        "means a user of this host",
	"Split":         "only the event of acceptance needs it",
	"Screened":      "refuse rules apply only on the node at which mail enters",
	"Rewritten":     "only the event of acceptance needs it",
	"Derived":       "mail from a node is never new",
	"Quarantine":    "frozen mail leaves the node only after a thaw",
	"Delayed":       "names a message in this node's spool",
	"Inherited":     "the progress of a second copy at this node",
}

func TestEveryFieldSurvivesTheSpool(t *testing.T) {
	forEachField(t, notStored, func(e *mail.Envelope) (*mail.Envelope, error) {
		return codec.DecodeEnvelope(codec.EncodeEnvelope(e))
	}, "store it in EncodeEnvelope and DecodeEnvelope, or list it in notStored")
}

func TestEveryFieldTravelsOrIsLocal(t *testing.T) {
	exempt := maps.Clone(local)
	maps.Copy(exempt, inSMTP)
	forEachField(t, exempt, func(e *mail.Envelope) (*mail.Envelope, error) {
		sent := *e
		sent.FromNode = mail.GUID{1} // Entry is only used behind the first node
		p := codec.PassportOf(&sent)
		p.Resolved = e.Resolved // the sending node decides that for each transaction
		p, err := codec.DecodePassport(codec.EncodePassport(p))
		var got mail.Envelope
		p.Apply(&got)
		return &got, err
	}, "carry it from PassportOf to Passport.Apply, or list it in inSMTP or local")
}

// forEachField sends envelopes with one field set through a round trip. The envelope must come
// back unchanged, or empty if the field is exempt.
func forEachField(t *testing.T, exempt map[string]string, roundTrip func(*mail.Envelope) (*mail.Envelope, error), cure string) {
	envelope := reflect.TypeFor[mail.Envelope]()
	for name := range exempt {
		if _, ok := envelope.FieldByName(name); !ok {
			t.Errorf("%s is listed, but is no field of the envelope", name)
		}
	}
	for i := range envelope.NumField() {
		name := envelope.Field(i).Name
		sent := &mail.Envelope{}
		fill(t, reflect.ValueOf(sent).Elem().Field(i), name)
		got, err := roundTrip(sent)
		why, listed := exempt[name]
		switch {
		case err != nil:
			t.Errorf("%s: %v", name, err)
		case listed && !reflect.DeepEqual(got, &mail.Envelope{}):
			t.Errorf("%s is listed (%s), but comes back as %+v", name, why, got)
		case !listed && !reflect.DeepEqual(got, sent):
			t.Errorf("%s, or a field in it, is lost: %s", name, cure)
		}
	}
}

// fill gives v and everything in it a valid value that is not zero.
func fill(t *testing.T, v reflect.Value, name string) {
	switch p := v.Addr().Interface().(type) {
	case *time.Time:
		*p = time.Unix(1_800_000_000, 0).UTC()
		return
	case *time.Duration:
		*p = time.Minute
		return
	case *mail.Sender:
		*p = mail.NewSender([]uint64{7})
		return
	}
	switch kind := v.Kind(); {
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.String:
		v.SetString(name)
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case kind == reflect.Array:
		fill(t, v.Index(0), name)
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(t, v.Index(0), name)
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(t, v.Elem(), name)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			fill(t, v.Field(i), name+"."+v.Type().Field(i).Name)
		}
	default:
		t.Fatalf("%s: teach fill to make a %s", name, v.Type())
	}
}
