package settings

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
)

// PortRange is a range of ports, both ends included.
type PortRange struct{ First, Last int }

// String returns FIRST-LAST, or "" for the zero value.
func (r PortRange) String() string {
	if r == (PortRange{}) {
		return ""
	}
	return fmt.Sprintf("%d-%d", r.First, r.Last)
}

var (
	portRange = typeOf[PortRange]{syntax: syntax{name: "range"}, parse: parsePortRange}
	// portRangePattern matches kube-apiserver's forms: PORT, FIRST-LAST and FIRST+OFFSET.
	portRangePattern = regexp.MustCompile(`^(\d{1,5})(?:([-+])(\d{1,5}))?$`)
)

func parsePortRange(text string) (r PortRange, err error) {
	if parts := portRangePattern.FindStringSubmatch(strings.TrimSpace(text)); parts != nil {
		r.First, _ = strconv.Atoi(parts[1])
		if r.Last, _ = strconv.Atoi(parts[3]); parts[2] != "-" {
			r.Last += r.First
		}
	}
	if r.First < 1 || r.Last < r.First || r.Last > math.MaxUint16 {
		return PortRange{}, fmt.Errorf("%.40q is not a range of ports from 1 to 65535, such as 30000-32767", text)
	}
	return r, nil
}
