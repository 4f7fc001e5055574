package config

import "testing"

func TestNetworkSettingsStayUntilAFlagChangesThem(t *testing.T) {
	saved := Network{PodMTU: 1400, RequireEncryption: true}
	for flags, want := range map[NetworkFlags]Network{
		{}:                       saved,
		{PodMTU: "9000"}:         {PodMTU: 9000, RequireEncryption: true},
		{PodMTU: "auto"}:         {RequireEncryption: true},
		{Encryption: "auto"}:     {PodMTU: 1400},
		{Encryption: "required"}: saved,
	} {
		if got := saved.with(flags); got != want {
			t.Errorf("%+v: %+v", flags, got)
		}
	}
}
