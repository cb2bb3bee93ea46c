package main

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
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

func TestATokenFileMayBeUTF16WithoutAMark(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("p\x001\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	if token, err := readToken(file); token != "p1" || err != nil {
		t.Errorf("got %q, %v", token, err)
	}
}
