package bench

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"strings"
)

// OfficeMix returns 100 messages with a mean size of 92 kB, always the same and in the same order.
// Most are short texts, and most of the octets are in a few attachments.
func OfficeMix() []string {
	random := rand.NewChaCha8([32]byte{})
	var mix []string
	for _, class := range []struct {
		count, size int
		attachment  bool
	}{{50, 4_000, false}, {30, 30_000, false}, {15, 140_000, true}, {4, 750_000, true}, {1, 3_000_000, true}} {
		for range class.count {
			if class.attachment {
				mix = append(mix, withAttachment(class.size, random))
			} else {
				mix = append(mix, content(class.size))
			}
		}
	}
	rand.New(random).Shuffle(len(mix), func(i, j int) { mix[i], mix[j] = mix[j], mix[i] })
	return mix
}

// withAttachment attaches random data, which compresses as badly as a scan.
func withAttachment(size int, random *rand.ChaCha8) string {
	var b strings.Builder
	b.WriteString(commonFields + "MIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=part\r\n\r\n" +
		"--part\r\nContent-Type: text/plain\r\n\r\nThe scan is attached.\r\n" +
		"--part\r\nContent-Type: application/pdf; name=scan.pdf\r\nContent-Transfer-Encoding: base64\r\n\r\n")
	line := make([]byte, 57)
	for b.Len() < size {
		_, _ = random.Read(line) // it never fails
		fmt.Fprint(&b, base64.StdEncoding.EncodeToString(line), "\r\n")
	}
	b.WriteString("--part--\r\n")
	return b.String()
}
