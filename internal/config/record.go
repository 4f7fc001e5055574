package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/proa-project/proa/internal/config/settings"
)

// Recorded returns the settings that cluster.json stores, except for those that have their defaults.
func (c Cluster) Recorded() settings.Values {
	// An agent, an isolated cluster and a copy serve no public load balancers, whatever the file has.
	c.Network.PrivateLoadBalancers = c.Server != "" || !c.PublicLoadBalancers()
	c.Network.AutoInternalIP = c.Network.AutoInternalIP || c.Node == "" // there is no cluster yet

	values := settings.Values{}
	for _, s := range settings.All() {
		if value := c.read(s); len(value) > 0 && value[0] != s.Reset {
			values[s.Name] = value
		}
	}
	return values
}

// Propagated returns the flags that give a local node this server's Propagated settings, including their defaults.
func (c Cluster) Propagated() settings.Values {
	defaults := settings.Values{}
	for _, s := range settings.All() {
		defaults[s.Name] = []string{s.Reset}
	}
	return defaults.With(c.Recorded()).Only(settings.Propagated.Has)
}

// newCluster returns the Recorded settings of a cluster that is created without flags.
func newCluster() (c Cluster) {
	for _, s := range settings.All() {
		if s.Reset != "" {
			c.write(s, []string{s.Reset})
		}
	}
	return c
}

// record returns a copy of c that stores the flags.
func (c Cluster) record(flags settings.Values) Cluster {
	for _, s := range settings.All() {
		if flags.Has(cmp.Or(s.Record.PartOf, s.Name)) {
			c.write(s, flags[s.Name])
		}
	}
	return c
}

// rollBack restores the fields that the flags may have changed.
func (c *Cluster) rollBack(flags settings.Values, before Cluster) {
	for name := range flags {
		s, _ := settings.Lookup(name)
		for _, path := range s.Record.Rollback {
			c.field(path).Set(before.field(path))
		}
	}
}

// read returns the text of a setting's fields.
func (c Cluster) read(s settings.Setting) []string {
	var parts []string
	for _, path := range s.Record.Fields {
		switch field := c.field(path); {
		case field.Kind() == reflect.Slice:
			return slices.Clone(field.Interface().([]string))
		case !field.IsZero():
			parts = append(parts, cmp.Or(s.Record.True, fmt.Sprint(field)))
		case s.Record.False != "":
			parts = append(parts, s.Record.False)
		}
	}
	if parts == nil {
		return nil
	}
	return []string{strings.Join(parts, ",")}
}

// write stores a valid value in a setting's field, unless the setting's component does that.
func (c *Cluster) write(s settings.Setting, value []string) {
	if len(s.Record.Fields) == 0 || s.Record.Derived {
		return
	}

	field, text := c.field(s.Record.Fields[0]), strings.Join(value, ",")
	switch {
	case field.Kind() == reflect.Bool:
		field.SetBool(text == cmp.Or(s.Record.True, "true"))
	case text == s.Reset:
		field.SetZero()
	case field.CanInt():
		number, _ := strconv.ParseInt(text, 10, 64) // the table has validated it
		field.SetInt(number)
	case field.Kind() == reflect.Slice:
		field.Set(reflect.ValueOf(value))
	default:
		field.SetString(text)
	}
}

// field returns the field with a path such as "Etcd.CAFile". A struct that the path reaches through a pointer is
// allocated or cloned first, because copies of c share it.
func (c *Cluster) field(path string) reflect.Value {
	field := reflect.ValueOf(c).Elem()
	for name := range strings.SplitSeq(path, ".") {
		if field.Kind() == reflect.Pointer {
			clone := reflect.New(field.Type().Elem())
			if !field.IsNil() {
				clone.Elem().Set(field.Elem())
			}
			field.Set(clone)
			field = clone.Elem()
		}
		field = field.FieldByName(name)
	}
	return field
}
