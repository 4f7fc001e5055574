package quantities

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/proa-project/proa/internal/kube/quantity"
)

// CheckJSON checks the quantities in data, which is a value of type t or a merge patch for one. It returns nil for invalid JSON,
// because the real decoder rejects invalid JSON before parsing any quantity.
func CheckJSON(data []byte, t reflect.Type) error {
	s := shapeOf(t)
	if s == nil || !json.Valid(data) { // json.Valid also limits the nesting depth
		return nil
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	return s.scanJSON(decoder)
}

// skipped is a JSON value that is not decoded.
type skipped struct{}

func (skipped) UnmarshalJSON([]byte) error { return nil }

// scanJSON checks the next JSON value. It works on tokens so that it sees every occurrence of a duplicate key, as the real decoder
// does.
func (s *shape) scanJSON(d *json.Decoder) error {
	if s == nil {
		return d.Decode(&skipped{})
	}
	token, err := d.Token()
	if err != nil {
		return err
	}
	open, isComposite := token.(json.Delim)
	if !isComposite {
		if s.isQuantity {
			return quantity.Check(fmt.Sprint(token))
		}
		return nil
	}
	for d.More() {
		scan := s.scanJSON
		if open == '{' {
			scan = s.scanMember
		}
		if err := scan(d); err != nil {
			return err
		}
	}
	_, err = d.Token()
	return err
}

func (s *shape) scanMember(d *json.Decoder) error {
	token, err := d.Token()
	if err != nil {
		return err
	}
	name, _ := token.(string)
	if s.values != nil {
		err = cmp.Or(checkKey(name), s.values.scanJSON(d))
	} else {
		err = s.byName[name].scanJSON(d)
	}
	if err != nil {
		return fmt.Errorf("%.100s: %w", name, err)
	}
	return nil
}

var errMalformed = errors.New("malformed protobuf message")

// scanProtobuf checks the quantities in a protobuf message. It rejects malformed messages, because the generated decoders
// accept some of them and would then parse unchecked quantities.
func (s *shape) scanProtobuf(message []byte) error {
	for s != nil && len(message) > 0 {
		number, kind, tagLength := protowire.ConsumeTag(message)
		if tagLength < 0 {
			return errMalformed
		}
		message = message[tagLength:]
		length := protowire.ConsumeFieldValue(number, kind, message)
		scan := s.scannerOf(int(number))
		if length < 0 || scan != nil && kind != protowire.BytesType {
			return errMalformed
		}
		if scan != nil {
			value, _ := protowire.ConsumeBytes(message)
			if err := scan(value); err != nil {
				return err
			}
		}
		message = message[length:]
	}
	return nil
}

// scannerOf returns the function that checks a protobuf field, or nil if the field holds no quantities. A map entry is a message with
// the key in field 1 and the value in field 2.
func (s *shape) scannerOf(number int) func([]byte) error {
	switch {
	case s.isQuantity && number == 1:
		return func(text []byte) error { return quantity.Check(string(text)) }
	case s.values != nil && number == 1:
		return func(key []byte) error { return checkKey(string(key)) }
	case s.values != nil && number == 2:
		return s.values.scanProtobuf
	case s.byNumber[number] != nil:
		return s.byNumber[number].scanProtobuf
	}
	return nil
}
