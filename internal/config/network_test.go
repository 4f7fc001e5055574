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
		if got, err := saved.with(flags); err != nil || got != want {
			t.Errorf("%+v: %+v, %v", flags, got, err)
		}
	}
	for _, flags := range []NetworkFlags{{PodMTU: "0"}, {PodMTU: "70000"}, {PodMTU: "big"}, {Encryption: "yes"}} {
		if _, err := saved.with(flags); err == nil {
			t.Errorf("%+v is accepted", flags)
		}
	}
}
