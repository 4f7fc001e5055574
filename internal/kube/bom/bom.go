// Package bom decodes text that starts with a byte order mark, as Windows editors and shells write it.
package bom

import (
	"bytes"
	"encoding/binary"
	"errors"
	"unicode/utf16"
)

// ToUTF8 strips the byte order mark, and converts the text to UTF-8 if the mark indicates UTF-16. YAML allows both
// encodings (YAML 1.2, section 5.2), and the API server accepts them.
func ToUTF8(data []byte) ([]byte, error) {
	if text, ok := bytes.CutPrefix(data, []byte{0xEF, 0xBB, 0xBF}); ok {
		return text, nil
	}
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(data, []byte{0xFF, 0xFE}):
		order = binary.LittleEndian
	case bytes.HasPrefix(data, []byte{0xFE, 0xFF}):
		order = binary.BigEndian
	default:
		return data, nil
	}
	if len(data)%2 != 0 {
		return nil, errors.New("incomplete UTF-16 character at the end")
	}
	units := make([]uint16, 0, len(data)/2)
	for i := 2; i < len(data); i += 2 {
		units = append(units, order.Uint16(data[i:]))
	}
	return []byte(string(utf16.Decode(units))), nil
}
