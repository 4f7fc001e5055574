package settings

import "testing"

func TestRegistriesAreShownWithoutCredentials(t *testing.T) {
	for host, want := range map[string]Registries{
		"{caFile: ca.pem, username: s3cret, Password: s3cret} # s3cret":                "{a.test: {caFile: /data/ca.pem}}",
		"{mirrors: ['https://me:s3@cret@m.test/v2?key=s3cret'], headers: {a: s3cret}}": "{a.test: {mirrors: ['https://m.test/v2']}}",
		"s3cret":          "{a.test: {}}",
		"":                "{a.test: null}",
		"{}\nconfigs: {}": "",
	} {
		r := RegistriesIn("/data", []byte("\xef\xbb\xbfregistries:\r\n  a.test: "+host))
		if got := r.WithoutCredentials(); got != want {
			t.Errorf("%s: got %s, want %s", host, got, want)
		}
		if again := RegistriesIn("/other", r.File()); again != r {
			t.Errorf("%s is read again as %s", r, again)
		}
	}
}
