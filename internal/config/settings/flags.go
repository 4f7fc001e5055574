package settings

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// AddFlags adds the flags of a command. `proa join` and `proa agent` also get the control plane's Saved settings as
// hidden flags, so that a rejoining server keeps them.
func AddFlags(flags *pflag.FlagSet, command Commands) {
	for _, s := range All() {
		hidden := s.For&command == 0
		if hidden && (command&joiners == 0 || s.Storage != Saved) {
			continue
		}
		f := flags.VarPF(&flagValue{setting: s}, s.Name, "", s.Help)
		if f.Hidden = hidden; s.value.isSwitch {
			f.NoOptDefVal = "true"
		}
	}
}

// flagValue holds the canonical text of a flag.
type flagValue struct {
	setting  Setting
	elements []string
}

var _ pflag.Value = (*flagValue)(nil)

func (f *flagValue) Type() string { return f.setting.value.name }

func (f *flagValue) GetSlice() []string { return f.elements }

func (f *flagValue) String() string {
	text := cmp.Or(strings.Join(f.elements, ","), f.setting.Default)
	if text == "" && f.setting.value.isSwitch {
		return "false"
	}
	return text
}

func (f *flagValue) Set(text string) error {
	switch {
	case !f.setting.value.isList():
		return f.replace([]string{text})
	case text == "":
		return nil
	}
	more, err := csv.NewReader(strings.NewReader(text)).Read()
	if err != nil {
		return err
	}
	return f.replace(slices.Concat(f.elements, more))
}

func (f *flagValue) replace(elements []string) (err error) {
	f.elements, err = f.setting.canonical(elements)
	return err
}

// FromFlags returns the flags that were set. One that was set to its default has no elements.
func FromFlags(flags *pflag.FlagSet) Values {
	v := Values{}
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Changed {
			return
		}
		v[f.Name] = []string{f.Value.String()}
		if list, ok := f.Value.(interface{ GetSlice() []string }); ok {
			v[f.Name] = list.GetSlice()
		}
	})
	return v
}

// Fill sets the flags that are not set yet. It skips settings for which there is no flag.
func (v Values) Fill(flags *pflag.FlagSet) (err error) {
	for _, name := range v.Names() {
		f := flags.Lookup(name)
		if f == nil || f.Changed {
			continue
		}
		f.Changed = true
		if own, ok := f.Value.(*flagValue); ok {
			err = own.replace(v[name])
		} else {
			err = f.Value.Set(strings.Join(v[name], ","))
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// Arguments returns the values as command-line flags, including the secret ones.
func (v Values) Arguments() (args []string) {
	for _, name := range v.Names() {
		for _, element := range v[name] {
			if declared()[name].value.isList() && strings.ContainsAny(element, ",\"\n") { // a list's flag takes CSV
				element = `"` + strings.ReplaceAll(element, `"`, `""`) + `"`
			}
			args = append(args, "--"+name+"="+element)
		}
	}
	return args
}

// Unquote returns the element for which Arguments has written a flag's value.
func Unquote(name, value string) string {
	if fields, err := csv.NewReader(strings.NewReader(value)).Read(); err == nil && len(fields) == 1 && declared()[name].value.isList() {
		return fields[0]
	}
	return value
}

// Flagz is the content of /flagz.
type Flagz map[string]string

// GetFlagz implements k8s.io/apiserver's flagz.Reader.
func (f Flagz) GetFlagz() map[string]string { return f }

// Flagz returns the flags of a server or an agent with their values, except for secrets.
func (s Settings) Flagz() Flagz {
	shown := Flagz{}
	for _, setting := range table(&s) {
		switch {
		case setting.For&(ServerCommand|AgentCommand) == 0:
		case setting.Traits&Secret != 0:
			shown[setting.Name] = "CLASSIFIED"
		default:
			shown[setting.Name] = (&flagValue{setting, setting.elements()}).String()
		}
	}
	return shown
}
