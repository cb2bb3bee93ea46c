package issuer

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"strings"

	"google.golang.org/protobuf/proto"

	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
)

// tokenPrefix names the format, and keeps a token from beginning with a dash.
const tokenPrefix = "postroad1."

// formatToken returns one word that no shell changes. A checksum tells a token that was damaged in
// copying from one that the issuer refuses.
func formatToken(t *issuerv1.Token) (string, error) {
	b, err := proto.Marshal(t)
	if err != nil {
		return "", err
	}
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))), nil
}

// ParseToken reads a token. It ignores the white space that terminals and editors add. Its errors
// do not quote the text, which is a secret.
func ParseToken(text string) (*issuerv1.Token, error) {
	text, ok := strings.CutPrefix(strings.Join(strings.Fields(strings.TrimPrefix(text, "\ufeff")), ""), tokenPrefix)
	if !ok {
		return nil, errors.New("this is not a join token, which begins with " + tokenPrefix + " and is printed by `postroadctl node add`")
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	t := new(issuerv1.Token)
	end := len(b) - crc32.Size
	if err != nil || end <= 0 || binary.BigEndian.Uint32(b[end:]) != crc32.ChecksumIEEE(b[:end]) || proto.Unmarshal(b[:end], t) != nil {
		return nil, errors.New("the token is incomplete or mistyped; copy the whole line that `postroadctl node add` printed")
	}
	return t, nil
}

// rootHash is what a token says of the cluster's CA.
func rootHash(root *x509.Certificate) []byte {
	sum := sha256.Sum256(root.RawSubjectPublicKeyInfo)
	return sum[:]
}
