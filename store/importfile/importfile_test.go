package importfile

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

var update = flag.Bool("update", false, "write the golden files")

// password stands for one in all inputs.
const password = "hunter2"

func samples(t testing.TB) map[string]string {
	all := map[string]string{}
	names, _ := filepath.Glob("testdata/*.*")
	for _, name := range names {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if filepath.Ext(name) != ".golden" {
			all[name] = string(b)
		}
	}
	if len(all) == 0 {
		t.Fatal("no samples")
	}
	return all
}

func read(t *testing.T, text string, opt Options) *File {
	t.Helper()
	opt.Domain = "example.test"
	f, err := Read([]byte(text), opt)
	if err != nil {
		t.Fatal(err)
	}
	if all := dump(t, f); strings.Contains(all, password) {
		t.Errorf("a password was read:\n%s", all)
	}
	return f
}

func dump(t *testing.T, f *File) string {
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s (%s)\ncolumns %v\nfields %v\n", f.Format, f.Layout, f.Columns, f.Fields)
	for _, e := range f.Entries {
		if err := json.Compact(&b, []byte(protojson.Format(e))); err != nil {
			t.Fatal(err)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

func TestFormatsInEncodings(t *testing.T) {
	for name, text := range samples(t) {
		t.Run(filepath.Base(name), func(t *testing.T) {
			if *update {
				if err := os.WriteFile(name+".golden", []byte(dump(t, read(t, text, Options{}))), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, _ := os.ReadFile(name + ".golden")
			for _, c := range []struct {
				encoding.Encoding
				flag, said string
			}{
				{unicode.UTF8, "", "UTF-8"},
				{unicode.UTF8BOM, "", "UTF-8"},
				{unicode.UTF8BOM, "latin1", "UTF-8"},
				{unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), "", "UTF-16"},
				{unicode.UTF16(unicode.BigEndian, unicode.UseBOM), "latin1", "UTF-16"},
				{unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM), "utf-16be", "utf-16be"},
				{charmap.Windows1252, "windows-1252", "windows-1252"},
				{charmap.CodePage850, "cp850", "cp850"},
			} {
				for _, end := range []string{"\n", "\r\n", "\r"} {
					saved, err := c.NewEncoder().String(strings.ReplaceAll(text, "\n", end))
					if err != nil {
						t.Fatal(err)
					}
					f := read(t, saved, Options{Encoding: c.flag})
					if got := dump(t, f); got != string(want) || f.Encoding != c.said {
						t.Fatalf("%v with %q: %s, %q\n%s\nwant\n%s", c.Encoding, end, f.Encoding, f.Warnings, got, want)
					}
				}
			}
		})
	}
}

// brief is "LINE! PROBLEM", or the line with names, addresses, targets and notes.
func brief(e *directoryv1.ImportEntry) string {
	line := strings.TrimPrefix(e.Place, "line ")
	r := e.Recipient
	if e.Problem != "" {
		return line + "! " + e.Problem
	}
	words := append([]string{line, e.Id, r.Alias, r.DisplayName}, r.Addresses...)
	if g := r.GetGroup(); g != nil {
		words = append(words, fmt.Sprint(g.Members))
	} else if c := r.GetContact(); c != nil {
		words = append(words, "->", c.TargetAddress)
	}
	return strings.Join(strings.Fields(strings.Join(append(words, e.Notes...), " ")), " ")
}

func TestLines(t *testing.T) {
	const list = "Microsoft.Exchange.Data.ProxyAddressCollection"
	for _, c := range []struct {
		name, text string
		opt        Options
		want       string // entries between "|"; "…" is any rest
	}{
		{"title", "Email list\nby admin@x\n\nName;Email\n;\nAda;a@x\nName;Email\n# end", Options{}, "6 Ada a@x"},
		{"sep", "sep=~\nName~Email\nByron, Ada~a@x", Options{}, "3 Byron, Ada a@x"},
		{"German", "Name;Vorname;E-Mail-Adresse\nByron;Ada;a@x", Options{}, "2 Ada Byron a@x"},
		{"open quote", "name,email\n\"Ada,a@x\nBo,b@x\n\"Cy\",c@x", Options{}, "2! has a quote…|3 Bo b@x|4 Cy c@x"},
		{"bare quote", "name,email\nRobert \"Bo\" S,b@x\nCy,c@x", Options{}, `2 Robert "Bo" S b@x|3 Cy c@x`},
		{"long row", "name,email\nByron, Ada,a@x\nBo,b@x,,", Options{}, "2! has 3 cells…|3 Bo b@x"},
		{"short row", "email,name\na@x", Options{}, "2 a@x"},
		{"row without its restriction", "email,acceptFrom\na@x", Options{}, "2! has 1 of…"},
		{"slipped password", "name,email,password\na@x,hunter2", Options{}, "2! has 2 of…"},
		{"sorted with its header", "Ada,a@x\nName,Email\nZoe,z@x", Options{}, "1! is above…|3 Zoe z@x"},
		{"total", "name,email\nAda,a@x\nTotal: 1,", Options{}, "2 Ada a@x|3! has no address…"},
		{"commented out", "email,name\n#a@x,Ada", Options{}, "2! begins with…"},
		{"for policies", "first name,last name\nAda,Byron", Options{}, "2 Ada Byron"},
		{"other meanings", "ID,Address,Group,Email\n1,High Street,Sales,a@x", Options{}, "2 a@x"},
		{"numbered", "User name,Alias 1,Alias 2\na@x,b@x,c@x", Options{}, "2 a@x b@x c@x"},
		{"chosen", "No,Post,Email,Name\n7,a@x,p@y,Ada", Options{Columns: []string{"id=no", "address=Post", "displayName="}}, "2 7 a@x"},
		{"size without unit", "email,max send size\na@x,10", Options{}, "2! max send size is 10…"},
		{"unjoined addresses", "Email,EmailAddresses\na@x," + list, Options{}, "2 a@x"},
		{"unjoined senders", "Email,AcceptMessagesOnlyFrom\na@x," + list, Options{}, "2! AcceptMessagesOnlyFrom has the name of a type…"},
		{"range in csvde", "DN,mail,member,member;range=0-1\ncn=g,g@x,,a;b\ncn=h,h@x,c,", Options{}, "2! member;range=0-1 has only a part…|3 h@x [c]"},
		{"cut short", "email,members\ng@x,\"{a, b...}\"", Options{}, "2! members was cut short…"},
		{"guest", "User principal name,Proxy addresses\na_y#EXT#@x,SMTP:a@y", Options{}, "2 a@y -> a@y"},
		{"total of members", "group,member\ng@x,a@x\n---,---\nTotal", Options{}, "2 g@x [a@x]|4! names a group with neither…"},
		{"addresses", "a@x\nBo <b@x>", Options{}, "1 a@x|2 b@x"},
		{"one group", "Name,PrimarySmtpAddress\nAda,a@x\nBo,", Options{Group: "g@x"}, "2 g@x [a@x Bo]"},
		{"groups by name", "Group,Member\nsales,a@x\n,b@x\nSales,cy", Options{}, "2 sales [a@x cy]|3! names no group…"},
		{"a group a row", "Group name,Email,Members\nSales,s@x,a@x; bo", Options{}, "2 Sales s@x [a@x bo]"},
		{"everybody", "Group Email,Member Email,Member Type\ng@x,a@x,USER\ng@x,,CUSTOMER", Options{}, "3! has the whole organisation…"},

		{"URL", "dn: cn=a\nmail:< file:///a\ndn: cn=b\nmail: b@x", Options{}, "1! mail in line 2 refers…|3 b@x"},
		{"base64", "dn: cn=a\nmail: a@x\nauthOrig:: ?", Options{}, "1! authOrig in line 3 is not base64…"},
		{"lost fold", "dn: cn=a\nmail: a@x\nuserPassword:\nhunter2", Options{}, "1! line 4 is not…"},
		{"torn entry", "dn: cn=a\nmail: a@x\n\nauthOrig: cn=b", Options{}, "1! may go on in line 4…|4! does not begin…"},
		{"change", "dn: cn=a\nmail: a@x\n\ndn: CN=a\nchangetype: modify\nadd: member\nmember: cn=b\n-", Options{}, "1! is changed in line 4…|4! is a change…"},
		{"size limit", "dn: cn=a\nmail: a@x\n\nsearch: 2\nresult: 4 Size limit exceeded", Options{}, "1 a@x|5! the search ended…"},
		{"range in LDIF", "dn: cn=g\nmail: g@x\nmember;range=0-0: a", Options{}, "1! member has only a part…"},
		{"attribute", "dn: cn=a\npost: a@x", Options{Columns: []string{"address=post"}}, "1 a@x"},

		{"commands", "a: \"|run -p hunter2, now\"\nb: /dev/null\nc: c@x, |run hunter2", Options{}, "1! a command…|2! a command…|3 c@example.test -> c@x a command…"},
		{"include", "a: b, :include: /lists/a", Options{}, "1! includes a file…"},
		{"bad aliases", "a:\nb c\nd: d, e, f\ng: h\n i: j", Options{}, "1! has no target…|2! is not…|3! keeps a copy…|4! has another alias…"},
		{"licensed without proxy addresses", "Licenses,Proxy addresses,User principal name\nE3,SMTP:a@x,ann@x\nE3,,dan@x\nE3,SIP:e@x,eve@x\nUnlicensed,,sync@x\n,,svc@x\nE3,,g_y#EXT#@x",
			Options{}, "2 a@x|3 dan@x|4 eve@x"},
		{"principal names without licences", "ProxyAddresses,UserPrincipalName\n,dan@x", Options{}, "2 dan@x"},
		{"accounts of Active Directory", "ProxyAddresses,UserPrincipalName,SamAccountName\nSMTP:a@x,a@x,a\n,svc@x,svc", Options{}, "2 a a@x"},
		{"names of columns", "root: user, mail, list", Options{}, "1 root@example.test [user@example.test mail@example.test list@example.test]"},
		{"virtual", "@x @y\n/^a/ b@x\nc d@x e@x", Options{}, "1! maps a whole domain…|2! is a regular…|3 c@example.test [d@x e@x]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got []string
			for _, e := range read(t, c.text, c.opt).Entries {
				got = append(got, brief(e))
			}
			if !slices.EqualFunc(got, strings.Split(c.want, "|"), func(got, want string) bool {
				start, open := strings.CutSuffix(want, "…")
				return got == want || open && strings.HasPrefix(got, start)
			}) {
				t.Errorf("got %q, want %s", got, c.want)
			}
		})
	}
}

func TestRefusals(t *testing.T) {
	for _, c := range []struct {
		text string
		opt  Options
		want string
	}{
		{"PK\x03\x04\x14\x00", Options{}, "save the sheet"},
		{"\x1f\x8b\x08", Options{}, "gunzip"},
		{"\uFEFF\r\n", Options{}, "is empty"},
		{"\x7fELF\x00", Options{}, "no text"},
		{"Ada,a@x\nBo,b@x", Options{}, "no header"},
		{"a@x\tAda Byron\nb@x\tBo", Options{}, "no header"},
		{"kind: Recipient\nname: ada", Options{}, "no header"},
		{"name,city\nAda,Paris", Options{}, "--column address="},
		{"root: ada", Options{}, "--domain"},
		{"root: ada", Options{Group: "g@x"}, "is for tables"},
		{"email\n\xe9@x", Options{Encoding: "utf-8"}, "line 2 is not UTF-8"},
		{"name,email\nZoë,z@x\nRen\xe9,r@x", Options{}, "line 3 is not UTF-8"},
		{"name,email\n\xa3ukasz,l@x", Options{}, "save the file as UTF-8, or name its character set with --encoding"},
		{"\uFEFFname,email\nRen\xe9,r@x", Options{Encoding: "latin1"}, "line 2 is not UTF-8"},
		{"a\x00@\x00x\x00", Options{}, "UTF-16 without a byte-order mark; save the file as UTF-8, or name its character set with --encoding"},
		{"email", Options{Encoding: "morse"}, "is unknown"},
		{"email", Options{Format: "xml"}, "must be one of"},
		{"email", Options{Columns: []string{"city=Town"}}, `no column "Town"`},
		{"email", Options{Columns: []string{"shoe=email"}}, `no field "shoe"`},
	} {
		if _, err := Read([]byte(c.text), c.opt); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q with %+v: %v, want %s", c.text, c.opt, err, c.want)
		}
	}
}

// What a CSV writer wrote comes back, with its line.
func TestWrittenTablesComeBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := bytes.NewBufferString(rapid.SampledFrom([]string{"", "Staff\n\n", "#TYPE x\n", "Email\n"}).Draw(t, "title"))
		w := csv.NewWriter(b)
		w.Comma = rapid.SampledFrom([]rune(",;\t|")).Draw(t, "separator")
		_ = w.WriteAll([][]string{{"Full name", "E-mail"}})
		var want, got []string
		for i, name := range rapid.SliceOf(rapid.StringMatching(`A[ ,;|"\t\né]{0,6}z`)).Draw(t, "names") {
			b.WriteString(rapid.SampledFrom([]string{"", "\n", string(w.Comma) + "\n"}).Draw(t, "gap"))
			address := fmt.Sprintf("p%d@example.test", i)
			want = append(want, place(strings.Count(b.String(), "\n")+1), name, address)
			_ = w.WriteAll([][]string{{name, address}})
		}
		f, err := Read(b.Bytes(), Options{})
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range f.Entries {
			got = append(append(got, e.Place, e.Recipient.GetDisplayName()), e.Recipient.GetAddresses()...)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	})
}

// fuzz wants each entry to be one that can be sent and found in the file.
func fuzz(f *testing.F, format string) {
	for name, text := range samples(f) {
		if strings.HasSuffix(name, format) {
			f.Add([]byte(text))
		}
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		file, err := Read(data, Options{Format: format, Domain: "example.test"})
		if err != nil {
			return
		}
		if len(file.Fields) == 0 {
			t.Error("no fields, which means all")
		}
		for _, e := range file.Entries {
			if _, err := proto.Marshal(e); err != nil || e.Place == "" || e.Problem == "" && e.Recipient.GetType() == nil {
				t.Errorf("%v: %v", e, err)
			}
		}
	})
}

func FuzzAnyFormat(f *testing.F) { fuzz(f, "") }
func FuzzCSV(f *testing.F)       { fuzz(f, CSV) }
func FuzzLDIF(f *testing.F)      { fuzz(f, LDIF) }
func FuzzAliases(f *testing.F)   { fuzz(f, Aliases) }
func FuzzVirtual(f *testing.F)   { fuzz(f, Virtual) }

func BenchmarkRead(b *testing.B) {
	for _, c := range []struct{ name, head, each string }{
		{"csv", "first name,last name,email,aliases\n", "Ada,Byron,p%[1]d@example.test,q%[1]d@example.test\n"},
		{"members", "group,member\n", "all@example.test,p%d@example.test\n"},
		{"cell", "email,members\nall@example.test,", "p%d@example.test;"},
		{"quotes", "name,email\n", "\"Ada,p%d@example.test\n"},
		{"ldif", "", "dn: uid=p%[1]d,dc=example,dc=test\ncn: Ada Byron\nmail: p%[1]d@example.test\n\n"},
		{"aliases", "all: root\n", " p%d,\n"},
	} {
		for _, n := range []int{10_000, 100_000} {
			data := []byte(c.head)
			for i := range n {
				data = fmt.Appendf(data, c.each, i)
			}
			b.Run(fmt.Sprint(c.name, "/", n), func(b *testing.B) {
				for b.Loop() {
					if _, err := Read(data, Options{Domain: "example.test"}); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
