package consoleusers

import "testing"

func TestAChosenNameCannotImitateAColleague(t *testing.T) {
	const kim = "kim@example.test"
	if got := (claims{Email: kim, EmailVerified: true, Username: "k"}).name("1"); got != kim {
		t.Errorf("a verified address gives the name %q", got)
	}
	first := claims{Username: kim}.name("s")
	if want := kim + " #043a718774c5"; first != want {
		t.Errorf("got %q, want %q", first, want)
	}
	for _, chosen := range []string{kim, first} {
		if got := (claims{Username: chosen}).name("other"); got == kim || got == first {
			t.Errorf("another account is called %q", got)
		}
	}
}
