package archive

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/proa-project/proa/internal/sys/trust"
)

// ErrEncrypted means that a backup must be decrypted before it can be read.
var ErrEncrypted = errors.New("the backup is encrypted with age")

const ageMagic = "age-encryption.org/"

// isEncrypted reports whether r begins like an age file. It leaves an error for the next read.
func isEncrypted(r *bufio.Reader) (encrypted, armored bool) {
	start, _ := r.Peek(len(armor.Header))
	armored = string(start) == armor.Header
	return armored || bytes.HasPrefix(start, []byte(ageMagic)), armored
}

// Decrypt returns the content of a backup. identityFile holds the private key if it is encrypted, and must be ""
// otherwise.
func Decrypt(backup io.Reader, identityFile string) (io.Reader, error) {
	r := bufio.NewReader(backup)
	if _, err := r.Peek(len(armor.Header)); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read the backup: %w", err)
	}
	encrypted, armored := isEncrypted(r)
	switch {
	case encrypted && identityFile == "":
		return nil, fmt.Errorf("%w: pass the file with its private key to --identity", ErrEncrypted)
	case !encrypted && identityFile != "":
		return nil, errors.New("the backup is not encrypted: if you expect that, omit --identity")
	case !encrypted:
		return r, nil
	}

	identities, err := readIdentities(identityFile)
	if err != nil {
		return nil, err
	}
	if armored {
		return age.Decrypt(armor.NewReader(r), identities...)
	}
	return age.Decrypt(r, identities...)
}

// readIdentities ignores the spaces that are pasted together with a key.
func readIdentities(file string) ([]age.Identity, error) {
	text, err := trust.ReadFile(file)
	if err != nil {
		return nil, err
	}
	text, _, _ = transform.Bytes(unicode.BOMOverride(transform.Nop), text) // invalid text has no identities

	var trimmed strings.Builder
	for line := range strings.Lines(string(text)) {
		trimmed.WriteString(strings.TrimSpace(line) + "\n")
	}
	identities, err := age.ParseIdentities(strings.NewReader(trimmed.String()))
	if err != nil {
		return nil, fmt.Errorf("%s is not a file of private keys as age-keygen writes it", file)
	}
	return identities, nil
}

// Encrypt passes on to w what write produces, encrypted for the recipients if there are any.
func Encrypt(w io.Writer, recipients []age.Recipient, write func(io.Writer) error) error {
	if len(recipients) == 0 {
		return write(w)
	}
	encrypted, err := age.Encrypt(w, recipients...)
	if err != nil {
		return err
	}
	if err := write(encrypted); err != nil {
		return err
	}
	return encrypted.Close()
}

// Opens reports whether a file is encrypted for one of the keys in identityFile.
func Opens(identityFile, file string) bool {
	f, err := trust.Open(file)
	if err != nil {
		return false
	}
	defer f.Close()
	_, err = Decrypt(f, identityFile)
	return err == nil
}
