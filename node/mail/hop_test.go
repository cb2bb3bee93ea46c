package mail

import (
	"reflect"
	"slices"
	"testing"
)

// A connection keeps the options that it was opened with, so each of them must be in the key.
func TestKeyHasEveryOptionOfAConnection(t *testing.T) {
	// The scheduler reads these from the newest hop of a link, and they do not shape a connection.
	current := []string{"MaxConnections", "Glitch", "GlitchWait", "GlitchChosen", "Timetable", "Remote", "Shares", "TLSOptional"}
	plain := Hop{Kind: HopSmartHost, Hosts: []string{"relay.example"}}
	for field := range reflect.TypeFor[HopOptions]().Fields() {
		if slices.Contains(current, field.Name) {
			continue
		}
		changed := plain
		switch v := reflect.ValueOf(&changed.Options).Elem().FieldByIndex(field.Index); {
		case v.CanInt():
			v.SetInt(1)
		case v.CanUint():
			v.SetUint(1)
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		case v.Kind() == reflect.Slice:
			v.Set(reflect.MakeSlice(field.Type, 1, 1))
		case v.Kind() == reflect.Pointer:
			v.Set(reflect.New(field.Type.Elem()))
			for inner, value := range v.Elem().Fields() {
				before := changed.Key()
				value.SetString("x")
				if changed.Key() == before {
					t.Errorf("mail would go on over a connection that was opened with another %s.%s", field.Name, inner.Name)
				}
			}
		default:
			v.SetString("x")
		}
		if changed.Key() == plain.Key() {
			t.Errorf("mail would go on over a connection that was opened with another %s", field.Name)
		}
	}
}
