package command

import (
	"errors"
	"time"

	"github.com/spf13/pflag"
)

// Moment is the value of a flag that takes a time or an age. It is zero if the flag is not set.
type Moment struct{ time.Time }

var _ pflag.Value = (*Moment)(nil)

func (m *Moment) String() string {
	if m.IsZero() {
		return ""
	}
	return m.Local().Format(time.DateTime)
}

func (m *Moment) Type() string { return "time" }

func (m *Moment) Set(text string) error {
	if age, err := time.ParseDuration(text); err == nil && age >= 0 {
		m.Time = time.Now().Add(-age)
		return nil
	}
	layouts := []string{time.RFC3339, time.DateTime, "2006-01-02T15:04:05", "2006-01-02 15:04", "2006-01-02T15:04", time.DateOnly}
	for _, layout := range layouts {
		if parsed, err := time.ParseInLocation(layout, text, time.Local); err == nil && !parsed.IsZero() {
			m.Time = parsed
			return nil
		}
	}
	return errors.New(`must be a time such as 2027-01-05, "2027-01-05 14:30" or 2027-01-05T14:30:00Z, or an age such as 36h`)
}
