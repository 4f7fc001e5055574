package archive

import (
	"encoding/json"
	"io"
	"slices"

	"filippo.io/age"
)

// labelStanza is the type of the stanza in an age header that has a label. age ignores stanzas that it does not know.
const labelStanza = "proa-label"

// label is the part of Info that orders snapshots, and so is not encrypted.
type label struct {
	Node     string `json:"node"`
	Sequence int64  `json:"sequence"`
}

// ForSnapshot extends recipients, of which there must be at least one, so that the host can list and restore the file by
// itself: its key opens the file too, and PeekInfo returns the node and the sequence number.
func ForSnapshot(recipients []age.Recipient, host *age.HybridRecipient, node string, sequence int64) []age.Recipient {
	all := slices.Clone(recipients)
	all[0] = snapshotRecipient{all[0], host, label{node, sequence}}
	return all
}

// snapshotRecipient adds its stanzas to those of a user's key. As a recipient of its own, the host's post-quantum key could
// not be combined with other kinds.
type snapshotRecipient struct {
	age.Recipient
	host  *age.HybridRecipient
	label label
}

var _ age.RecipientWithLabels = snapshotRecipient{}

func (r snapshotRecipient) WrapWithLabels(fileKey []byte) (stanzas []*age.Stanza, kinds []string, err error) {
	if labelled, ok := r.Recipient.(age.RecipientWithLabels); ok {
		stanzas, kinds, err = labelled.WrapWithLabels(fileKey)
	} else {
		stanzas, err = r.Wrap(fileKey)
	}
	if err != nil {
		return nil, nil, err
	}

	own, err := r.host.Wrap(fileKey)
	if err != nil {
		return nil, nil, err
	}
	body, err := json.Marshal(r.label)
	return slices.Concat(stanzas, own, []*age.Stanza{{Type: labelStanza, Body: body}}), kinds, err
}

// readLabel returns the label of an encrypted file, if it has one.
func readLabel(r io.Reader) Info {
	var found labelReader
	_, _ = age.Decrypt(r, &found) // it fails once it has passed on the header
	return Info{Node: found.Node, Sequence: found.Sequence}
}

type labelReader label

func (l *labelReader) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	for _, s := range stanzas {
		if s.Type == labelStanza {
			_ = json.Unmarshal(s.Body, l) // a snapshot without a label is ordered by its date
		}
	}
	return nil, age.ErrIncorrectIdentity
}
