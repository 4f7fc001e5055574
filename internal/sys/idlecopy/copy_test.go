package idlecopy

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"
)

// pieces returns one piece for each read, as far as the buffer can hold it.
type pieces [][]byte

func (p *pieces) Read(b []byte) (int, error) {
	if len(*p) == 0 {
		return 0, io.EOF
	}
	n := copy(b, (*p)[0])
	if (*p)[0] = (*p)[0][n:]; len((*p)[0]) == 0 {
		*p = (*p)[1:]
	}
	return n, nil
}

func TestCopy(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var from pieces
		var want []byte
		for range rapid.IntRange(0, 10).Draw(t, "pieces") {
			piece := bytes.Repeat([]byte{rapid.Byte().Draw(t, "byte")}, rapid.SampledFrom([]int{1, smallSize - 1, smallSize, smallSize + 1, largeSize, 2*largeSize + 7}).Draw(t, "size"))
			from, want = append(from, piece), append(want, piece...)
		}
		var to bytes.Buffer
		n, err := Copy(&to, &from)
		if err != nil || n != int64(len(want)) || !bytes.Equal(to.Bytes(), want) {
			t.Errorf("%d of %d bytes, %v", n, len(want), err)
		}
	})
	broken := errors.New("broken")
	if _, err := Copy(io.Discard, iotest.ErrReader(broken)); !errors.Is(err, broken) {
		t.Errorf("a reader's error: %v", err)
	}
}

// A large buffer is held only while throughput is high.
func TestBuffer(t *testing.T) {
	var b Buffer
	for i, step := range []struct{ n, next int }{{1, smallSize}, {smallSize, largeSize}, {largeSize, largeSize}, {smallSize, largeSize}, {1, smallSize}} {
		b.Next()
		if b.Done(step.n); len(b.Next()) != step.next {
			t.Errorf("step %d: the next buffer has %d bytes", i, len(b.Next()))
		}
	}
}
