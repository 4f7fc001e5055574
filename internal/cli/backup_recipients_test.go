package cli

import (
	"strings"
	"testing"

	"filippo.io/age"
)

func TestAFileIsInClearTextOnlyIfItOpensNothingElse(t *testing.T) {
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	public := key.Recipient().String()
	for _, c := range []struct{ recipients, secrets, want string }{
		{"", "", "clear"},
		{"none", "", "clear"},
		{public, "", "encrypted"},
		{public, "s3.yaml", "encrypted"},
		{"", "s3.yaml", "rejected"},
		{"none", "s3.yaml", "rejected"},
		{"age1invalid", "", "rejected"},
	} {
		got := "clear"
		if recipients, err := chooseRecipients(strings.Fields(c.recipients), strings.Fields(c.secrets)); err != nil {
			got = "rejected"
		} else if len(recipients) > 0 {
			got = "encrypted"
		}
		if got != c.want {
			t.Errorf("%+v: the backup is %s", c, got)
		}
	}
}
