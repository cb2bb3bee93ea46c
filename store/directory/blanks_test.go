package directory

import "testing"

func TestValueDefaultsNameFieldsOfTheSchema(t *testing.T) {
	fields := fieldsOfObjects()
	for name := range valueDefaults() {
		if fd := fields[name]; fd == nil || fd.IsList() {
			t.Errorf("%s is no single value of the schema", name)
		}
	}
}
