//go:build integration

package harness

import "testing"

// Most assertions of the end-to-end tests rest on these checks, so each must be able to fail.
func TestChecksRefuse(t *testing.T) {
	r := Result{Stdout: "one  two\n", Stderr: "three\n", Code: 4}
	for i, err := range []error{
		Contains("a b", "a", "!c"), Matches("a b", "^a"), r.Says(4, "one two three", "two\n", "!four"), r.Matches(4, `two\nthree`), Result{}.Err(),
	} {
		if err != nil {
			t.Errorf("check %d: %v", i, err)
		}
	}
	for i, err := range []error{
		Contains("a b", "a", "c"), Contains("a b", "!b"), Contains("a  b", "a b"), Matches("a b", "^b"),
		r.Says(0), r.Says(4, "four"), r.Says(4, "!one two"), r.Matches(0, ""), r.Matches(4, "four"), r.Err(),
	} {
		if err == nil {
			t.Errorf("check %d finds nothing wrong", i)
		}
	}
}

func TestOrganizationsAreStrict(t *testing.T) {
	c := Up(t, Demo(t))
	Must(t, c.AtSocket("oslo-1", "", "node", "drain", "oslo-1").Says(1, "no administrator has signed"))
}
