package trust

import "testing"

func TestAnInvalidTrustedUIDIsAnError(t *testing.T) {
	for value, valid := range map[string]bool{
		"": true, "all": true, "1000": true, "1000, 1001,": true,
		"alice": false, "1000 1001": false, "1000,x": false, "-1": false, "ALL": false, "4294967295": false,
	} {
		t.Setenv(Env, value)
		if err := CheckEnv(); (err == nil) != valid {
			t.Errorf("%q: got %v", value, err)
		}
	}
}
