package corefile

import (
	"cmp"
	"errors"
	"math"
	"strconv"
	"time"
)

// Cache configures how long responses are cached. Times are in seconds.
type Cache struct {
	Zones           Zones
	Success, Denial CacheClass
	ServFail        uint32
	KeepTTL         bool // whether cached responses keep their TTL instead of counting down
}

// CacheClass bounds the TTL of positive or negative responses.
type CacheClass struct {
	Min, Max uint32
	Disabled Zones
}

func (b *Block) parseCache(d *directive) (err error) {
	c := &Cache{Success: CacheClass{Min: 5, Max: 3600}, Denial: CacheClass{Min: 5, Max: 1800}, ServFail: 5}
	zones := d.args
	if len(zones) > 0 {
		if _, notNumber := strconv.Atoi(zones[0]); notNumber == nil {
			if c.Success.Max, err = number(zones[0], 1, math.MaxInt32); err != nil {
				return err
			}
			c.Denial.Max, zones = c.Success.Max, zones[1:]
		}
	}
	b.Cache = c
	c.Zones, err = parseZones(zones, b.Zones)
	return cmp.Or(err, d.each(c.parseOption))
}

func (c *Cache) parseOption(o *directive) (err error) {
	classes := map[string]*CacheClass{"success": &c.Success, "denial": &c.Denial}
	switch o.name {
	case "success", "denial":
		return classes[o.name].parseTimes(o)
	case "disable":
		if len(o.args) == 0 || classes[o.args[0]] == nil {
			return errors.New("want success or denial")
		}
		classes[o.args[0]].Disabled, err = parseZones(o.args[1:], root)
		return err
	case "servfail":
		d, err := duration(o.text())
		if d > 5*time.Minute {
			return errors.New("must be at most 5m")
		}
		c.ServFail = uint32(d / time.Second)
		return err
	case "keepttl":
		c.KeepTTL = true
		return o.wantArgs(0, 0)
	case "prefetch": // an optimization, which changes no response
		o.unused = o.name
		return o.wantArgs(1, 3)
	}
	return errUnsupported
}

// parseTimes parses CAPACITY [TTL [MINTTL]]. The cache has a fixed capacity.
func (c *CacheClass) parseTimes(o *directive) error {
	o.unused = "the capacity of " + o.name
	err := o.wantArgs(1, 3)
	if err == nil {
		_, err = number(o.args[0], 0, math.MaxInt32)
	}
	if err == nil && len(o.args) > 1 {
		c.Max, err = number(o.args[1], 1, math.MaxInt32)
	}
	if err == nil && len(o.args) > 2 {
		c.Min, err = number(o.args[2], 0, math.MaxInt32)
	}
	return err
}
