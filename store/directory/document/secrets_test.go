package document

import (
	"strings"
	"testing"
)

// The errors about a mounted file go into the log, and viewers see them in doctor.
func TestNoErrorRepeatsASecret(t *testing.T) {
	values := []string{
		"*MARK", "*MARK rest", "&MARK [*MARK]", "&a x MARK *MARK", "!!int MARK", "!!float MARK", "!!bool MARK", "!!null MARK", "!!timestamp MARK",
		"!!binary MARK!", "!MARK! x", "[MARK", "[MARK]", "{MARK", "{MARK}", "{MARK, MARK}", "{{MARK}}", "{[MARK]: x}", "{? {a: MARK}}", "{<<: MARK}",
		"x,MARK", "x, MARK", "x,MARK: y", "x,MARK,MARK", "MARK: x", "- MARK", "? MARK", "| MARK", "> MARK", "%MARK", "@MARK", "`MARK", `"MARK`, `'MARK`,
		`"MARK\q"`, `"x"MARK"`, "MARK\u00a0", "–MARK", "“MARK”", "MARK\x01", "MARK\xff", "x\n  MARK", "x\nMARK", "x}MARK", "7654321", "7654321.5",
	}
	documents := []string{
		"kind: Account\nname: a\nspec:\n  password: VALUE\n",
		"kind: Account\nname: a\nspec: {password: VALUE}\n",
		"kind: Account\nname: a\nspec: {password:VALUE}\n",
		"kind: Account\nname: a\nspec: {password VALUE}\n",
		"kind: Account\nname: a\nspec: {keys: {storedKey: VALUE}}\n",
		"kind: Account\nname: a\nspec: {keys: VALUE}\n",
		"{kind: ConsoleUser, name: a, password: VALUE}\n",
		"kind: DKIMKey\nname: &n a\nspec:\n  privateKey: VALUE\n",
		"kind: SRS\nname: a\nspec: {secrets: VALUE}\n",
		"kind: SRS\nname: a\nspec: {secrets: [VALUE]}\n",
		"kind: SMTPConnector\nname: a\nspec: {credentials: {user: a, password: VALUE}}\n",
		`{"kind": "Account", "name": "a", "spec": {"password": VALUE}}`,
		`{"kind": "Account", "name": "a", "spec": {"password": "VALUE"}}`,
	}
	refused := 0
	for _, mark := range []string{"Zq7xK9", "zqxkwv"} {
		for _, document := range documents {
			for _, value := range values {
				if mark == "zqxkwv" && value == "x,MARK: y" {
					continue // nothing tells this from a field with a value
				}
				text := strings.ReplaceAll(strings.Replace(document, "VALUE", value, 1), "MARK", mark)
				_, err := DecodeYAML(strings.NewReader(text), "f")
				if err == nil {
					continue
				}
				refused++
				if said := err.Error(); strings.Contains(said, mark) || strings.Contains(said, "7654321") || strings.Contains(said, "'"+mark[:1]+"'") {
					t.Errorf("%q\nis refused with %s", text, said)
				}
			}
		}
	}
	if refused < len(documents)*len(values) {
		t.Errorf("only %d texts were refused", refused)
	}
}

func TestAPasswordWithAStarIsFoundByItsLine(t *testing.T) {
	_, err := DecodeYAML(strings.NewReader("kind: RoutingGroup\nname: a\n---\nkind: Account\nname: a\nspec:\n  password: *Zq7\n"), "f")
	if err == nil || !strings.Contains(err.Error(), "line 7: a value begins with *") || !strings.Contains(err.Error(), "put quotes around") {
		t.Error(err)
	}
}
