package corefile

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

// Log selects queries to log.
type Log struct {
	Zones   Zones
	Format  string
	Classes []string // success, denial, error or all; empty means all
}

const commonFormat = `{remote}:{port} - {>id} "{type} {class} {name} {proto} {size} {>do} {>bufsize}" {rcode} {>rflags} {rsize} {duration}`

// Placeholder matches a variable in a log format, and other text of that form.
var Placeholder = regexp.MustCompile(`\{[>/]?[a-z][a-z/_-]*\}`)

func (b *Block) parseLog(d *directive) (err error) {
	l, zones := Log{Format: commonFormat}, d.args
	if last := len(zones) - 1; last > 0 && strings.Contains(zones[last], "{") {
		l.Format = strings.NewReplacer("{common}", commonFormat, "{combined}", commonFormat+` "{>opcode}"`).Replace(zones[last])
		zones = zones[:last]
	}
	for _, variable := range Placeholder.FindAllString(l.Format, -1) {
		if !strings.Contains(commonFormat+"{>opcode}{local}", variable) {
			return fmt.Errorf("%.64q is not supported", variable)
		}
	}
	if l.Zones, err = parseZones(zones, root); err != nil {
		return err
	}
	err = d.each(func(o *directive) error {
		err := cmp.Or(oneOf(o.name, "class"), o.wantArgs(1, 4))
		for _, class := range o.args {
			err = cmp.Or(err, oneOf(class, "success", "denial", "error", "all"))
		}
		l.Classes = append(l.Classes, o.args...)
		return err
	})
	b.Logs = append(b.Logs, l)
	return err
}
