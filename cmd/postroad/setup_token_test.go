package main

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"strings"
	"testing"
)

func TestATokenInPlaceOfItsFileIsNotRepeated(t *testing.T) {
	fields := []byte("\xf8\x07\x01") // an unknown field
	token := "postroad1." + base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(fields, crc32.ChecksumIEEE(fields)))
	if _, err := readToken(token); err == nil || strings.Contains(err.Error(), token) {
		t.Error(err)
	}
}
