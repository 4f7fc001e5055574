package archive

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"filippo.io/age"
)

// withheld is how many bytes at the end of a stream are sent only after the whole backup has succeeded.
const withheld = 512

// WriteStream writes a backup to w, checks it on the way, and returns its size. If it fails, w has not received a
// complete backup, so a restore rejects the stream even if nobody has noticed the failure.
func WriteStream(w io.Writer, write func(io.Writer) error, recipients ...age.Recipient) (int64, error) {
	delayed := &delayingWriter{target: w}
	err := WriteChecked(delayed, write, recipients...)
	if err == nil {
		_, err = w.Write(delayed.tail)
	}
	if err != nil {
		return 0, fmt.Errorf("backup: %w\nThe output is incomplete and cannot be restored", err)
	}
	return delayed.size, nil
}

// WriteChecked writes a backup to w, encrypted for the recipients if there are any, and checks it on the way. If it
// fails, the caller must discard what w has received.
func WriteChecked(w io.Writer, write func(io.Writer) error, recipients ...age.Recipient) error {
	return Encrypt(w, recipients, func(w io.Writer) error {
		_, err := checkWhile(func(toCheck io.Writer) error { return write(io.MultiWriter(toCheck, w)) })
		return err
	})
}

// checkWhile checks the backup that write produces, concurrently, and returns its contents.
func checkWhile(write func(toCheck io.Writer) error) (found contents, err error) {
	toCheck, pipe := io.Pipe()
	checked := make(chan error, 1)
	go func() {
		var err error
		found, err = readContents(toCheck)
		_, _ = io.Copy(io.Discard, toCheck) // let write finish: its error explains a truncated backup
		checked <- err
	}()

	err = write(pipe)
	_ = pipe.Close()
	checkErr := <-checked
	return found, cmp.Or(err, checkErr)
}

// delayingWriter passes on everything but the last withheld bytes.
type delayingWriter struct {
	target io.Writer
	tail   []byte
	size   int64
}

func (d *delayingWriter) Write(p []byte) (int, error) {
	d.tail = append(d.tail, p...)
	if excess := len(d.tail) - withheld; excess > 0 {
		if _, err := d.target.Write(d.tail[:excess]); err != nil {
			return 0, err
		}
		d.tail = slices.Delete(d.tail, 0, excess)
	}
	d.size += int64(len(p))
	return len(p), nil
}
