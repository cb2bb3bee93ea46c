// Package tneftest writes winmail.dat for tests, in the layout that Outlook uses.
package tneftest

import (
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"slices"
	"unicode/utf16"
)

// RTF is the text that [PackedRTF] holds.
const RTF = "{\\rtf1\\ansi\\ansicpg1252\\pard hello world}\r\n"

// PackedRTF is the first example of [MS-OXRTFCP] section 3.1.
func PackedRTF() []byte {
	b, _ := hex.DecodeString("2d0000002b0000004c5a4675f1c5c7a703000a007263706731323542320af32068656c090020627705b06c647d0a800fa0")
	return b
}

// GrowingRTF is packed RTF that grows eightfold, to about size octets.
func GrowingRTF(size int) []byte {
	const window, preset, longest = 4096, 207, 17
	var packed []byte
	at := preset
	written := 0
	refer := func(from int) {
		packed = binary.BigEndian.AppendUint16(packed, uint16(from%window<<4|(longest-2)))
	}
	for ; written < size; written += 8 * longest {
		packed = append(packed, 0xff)
		for range 8 {
			refer(at - 100)
			at += longest
		}
	}
	packed = append(packed, 1)
	refer(at) // the mark of the end
	sum := ^crc32.Update(^uint32(0), crc32.IEEETable, packed)
	return slices.Concat(Words(uint32(len(packed)+12), uint32(written)), []byte("LZFu"), Words(sum), packed)
}

// Words writes 32-bit numbers.
func Words(words ...uint32) (b []byte) {
	b, _ = binary.Append(nil, binary.LittleEndian, words)
	return b
}

// Stream is a message of a class in the code page 1252.
func Stream(class string, attributes ...[]byte) []byte {
	return slices.Concat(Words(0x223e9f78), []byte{1, 0}, Attribute(1, 0x89006, Words(0x10000)), Attribute(1, 0x69007, Words(1252, 0)),
		Attribute(1, 0x78008, []byte(class+"\x00")), slices.Concat(attributes...))
}

// Attribute frames data with its ID, length and checksum.
func Attribute(level byte, id uint32, data []byte) []byte {
	var sum uint16
	for _, b := range data {
		sum += uint16(b)
	}
	return binary.LittleEndian.AppendUint16(slices.Concat([]byte{level}, Words(id, uint32(len(data))), data), sum)
}

// Properties are those of the message.
func Properties(properties ...[]byte) []byte { return Attribute(1, 0x69003, list(properties)) }

// Attachment is a file with its short name.
func Attachment(title, data string, properties ...[]byte) []byte {
	return slices.Concat(Attribute(2, 0x69002, append([]byte{1, 0}, Words(0xffffffff, 0, 0)...)), Attribute(2, 0x18010, []byte(title+"\x00")),
		Attribute(2, 0x6800f, []byte(data)), Attribute(2, 0x69005, list(properties)))
}

func list(properties [][]byte) []byte {
	return append(Words(uint32(len(properties))), slices.Concat(properties...)...)
}

// Value is a property of variable length.
func Value(tag uint32, data []byte) []byte {
	return slices.Concat(Words(tag, 1, uint32(len(data))), data, make([]byte, -len(data)&3))
}

// Text is a property in UTF-16.
func Text(id uint32, s string) []byte {
	b, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(s+"\x00")))
	return Value(id<<16|0x1f, b)
}

// Letter is a message with rich text and two files.
func Letter() []byte {
	return Stream("IPM.Microsoft Mail.Note", Properties(Value(0x10090102, PackedRTF())),
		Attachment("INVOIC~1.PDF", "%PDF-1.4\n\x00\xff\r\n", Words(0x37050003, 1), Text(0x3707, "Invoice 2026-04.pdf")),
		Attachment("notes.txt", "one\r\ntwo", Words(0x37050003, 1)))
}
