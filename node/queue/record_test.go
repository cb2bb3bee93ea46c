package queue

import (
	"encoding/json"
	"net/netip"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
)

// The control record is JSON that other versions have to read: the names and numbers in
// testdata/control.json never change, whatever the Go identifiers are called.
func TestControlRecordFormat(t *testing.T) {
	note := ondisk.Note{By: "anna", Reason: "test", At: 1_700_000_000_000}
	way := RouteOverride{Connector: mail.GUID{1, 2, 3}, Host: "relay.example:25", Name: "relay"}
	order := pendingAction{
		Seq: 7, ID: "0000000000000000000000000a", Targets: []int{0, 2}, Note: note, Hold: ondisk.HoldByHand, Report: true,
		Status: mail.Status{Class: 5, Subject: 7, Detail: 1}, To: way,
	}
	want := controlData{
		Frozen:   map[string]ondisk.Note{"queue": note},
		Outbound: &note,
		Patterns: []schedule.FreezePattern{{Pattern: schedule.QueuePattern{Kind: schedule.IDLocal, Destination: "*.example", NextHop: "mx", Connector: "internet"}, Note: note}},
		Stages:   map[string]ondisk.Note{schedule.IDPreSubmission: note},
		Unrouted: map[string]unroutedAction{"message": {Note: note, Paused: 5, Sent: &redirection{way, note}}},
		Sizes:    []int64{1 << 20},
		Crashed:  map[string]crash{"message": {Times: 1, Last: time.Unix(1_700_000_000, 0).UTC()}},
		Noticed:  map[string]string{"message": "notice"},

		Requirements: 7,
		Blocks:       blockList{{Name: "printer", Networks: []netip.Prefix{netip.MustParsePrefix("10.1.0.40/32")}, Account: "scan", Note: note, Inherited: true}},
	}
	for _, v := range []Verb{VerbFreeze, VerbThaw, VerbDelete, VerbRedirect, VerbRetry, verbClass} {
		order.Verb = v
		want.Pending = append(want.Pending, order)
	}
	if name := zeroField(reflect.ValueOf(want)); name != "" {
		t.Fatalf("field %s is not in this test: set it, and add it to the file", name)
	}
	file, err := os.ReadFile("testdata/control.json")
	if err != nil {
		t.Fatal(err)
	}
	var got controlData
	if err := json.Unmarshal(file, &got); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("read: %+v\nwant: %+v", got, want)
	}
	if b, err := json.MarshalIndent(want, "", "  "); err != nil || string(b)+"\n" != string(file) {
		t.Errorf("written: %s (%v)", b, err)
	}
}

// zeroField names an exported field, at any depth, that has its zero value; "": none has.
func zeroField(v reflect.Value) string {
	switch v.Kind() {
	case reflect.Pointer:
		return zeroField(v.Elem())
	case reflect.Slice:
		return zeroField(v.Index(0))
	case reflect.Map:
		return zeroField(v.MapIndex(v.MapKeys()[0]))
	case reflect.Struct:
		for i := range v.NumField() {
			f := v.Type().Field(i)
			if !f.IsExported() || f.Tag.Get("json") == "-" {
				continue
			}
			if v.Field(i).IsZero() {
				return v.Type().Name() + "." + f.Name
			}
			if name := zeroField(v.Field(i)); name != "" {
				return name
			}
		}
	}
	return ""
}
