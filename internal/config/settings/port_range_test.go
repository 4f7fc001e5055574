package settings

import "testing"

func TestPortRanges(t *testing.T) {
	for text, want := range map[string]string{
		"80-32767": "80-32767", "30000+99": "30000-30099", "443": "443-443", "0-10": "", "9-8": "", "1-65536": "", "65535+1": "", "1-": "", "-1": "", "a": "",
	} {
		if got, err := parsePortRange(text); got.String() != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %v, %v; want %q", text, got, err, want)
		}
	}
}
