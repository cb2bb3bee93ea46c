package dkim

import (
	"bytes"
	"crypto/sha256"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// relaxed is RFC 6376 section 3.4.4, step by step.
func relaxed(body string) string {
	lines := strings.Split(regexp.MustCompile(`[ \t]+`).ReplaceAllString(body, " "), "\r\n")
	for i := range lines {
		lines[i] = strings.TrimSuffix(lines[i], " ") + "\r\n"
	}
	for len(lines) > 0 && lines[len(lines)-1] == "\r\n" {
		lines = lines[:len(lines)-1]
	}
	return strings.Join(lines, "")
}

func hashesAs(t rapid.TB, body string, pieces int, canonical string) {
	h := NewHasher()
	for p := range slices.Chunk([]byte(body), pieces) {
		h.Write(p)
	}
	if want := sha256.Sum256([]byte(canonical)); !bytes.Equal(h.Sum(), want[:]) {
		t.Fatalf("%q in pieces of %d is not hashed as %q", body, pieces, canonical)
	}
}

func TestBodyForms(t *testing.T) {
	for body, want := range map[string]string{
		" C \r\nD \t E\r\n\r\n\r\n": " C\r\nD E\r\n", // RFC 6376 section 3.4.5
		"":                          "",
		"\r\n \r\n":                 "",
		"no end":                    "no end\r\n",
		"\r\na\rb\n":                "\r\na\rb\n\r\n",
	} {
		hashesAs(t, body, 1, want)
		hashesAs(t, body, 100, want)
	}
}

func TestBodyInAnyPieces(t *testing.T) {
	parts := rapid.SampledFrom([]string{" ", "\t", "\r", "\n", "\r\n", "\r\n", "a", "b c", strings.Repeat("x", piece-1), strings.Repeat("\r\n", piece)})
	rapid.Check(t, func(t *rapid.T) {
		body := strings.Join(rapid.SliceOfN(parts, 0, 30).Draw(t, "parts"), "")
		hashesAs(t, body, rapid.IntRange(1, 3*piece).Draw(t, "pieces"), relaxed(body))
	})
}

// A block without blanks is hashed at once, whatever stands on either side of its two ends.
func TestBlockWithoutBlanks(t *testing.T) {
	block := strings.Repeat("QUJD\r\n\r\nx\ry\nz", piece/8)
	edges := []string{"", "a", " ", "\t", "\r", "\n", "\r\n", "\r\n\r\n"}
	for _, outside := range edges {
		for _, inside := range edges {
			for _, writes := range [][]string{{outside, inside + block}, {block + inside, outside}, {block + outside, inside + block}} {
				h := NewHasher()
				for _, w := range writes {
					h.Write([]byte(w))
				}
				if want := sha256.Sum256([]byte(relaxed(strings.Join(writes, "")))); !bytes.Equal(h.Sum(), want[:]) {
					t.Fatalf("%q has the wrong hash", writes)
				}
			}
		}
	}
}

func FuzzHasher(f *testing.F) {
	f.Add(" C \r\nD \t E\r\r\n\r\n", uint8(3))
	f.Fuzz(func(t *testing.T, body string, pieces uint8) { hashesAs(t, body, int(pieces)+1, relaxed(body)) })
}

func BenchmarkHasher(b *testing.B) {
	for name, line := range map[string]string{
		"Text":       "A stagecoach carries mail on the post road, change of horses included.",
		"Attachment": strings.Repeat("QUJD", 19),
	} {
		b.Run(name, func(b *testing.B) {
			body := bytes.Repeat([]byte(line+"\r\n"), 230)
			b.SetBytes(int64(len(body)))
			for b.Loop() {
				h := NewHasher()
				h.Write(body)
				h.Sum()
			}
		})
	}
}
