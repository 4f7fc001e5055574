package memory

import (
	"fmt"
	"math"
	"os"
	"runtime/debug"
	"strings"

	"github.com/dustin/go-humanize"
)

// LimitEnv is the environment variable that overrides the process's memory limit: a size like 4Gi, or 0 for none.
const LimitEnv = "PROA_MEMORY_LIMIT"

// minProcessLimit is the smallest valid limit. It catches values too small to start a server, such as a
// number without a unit.
const minProcessLimit = 128 << 20

// ProcessLimit returns the resident memory size, in bytes, above which this process's memory use counts as runaway. The
// default is 4/3 of the Go memory limit or 80% of the available memory, whichever is larger. If $PROA_MEMORY_LIMIT is
// set, ProcessLimit returns that value and adjusts the Go memory limit to it. Call ProcessLimit after SetLimit.
func ProcessLimit() (uint64, error) {
	setting := os.Getenv(LimitEnv)
	if setting == "" {
		return max(available("/")/100*limitShare, uint64(debug.SetMemoryLimit(-1))) / 3 * 4, nil
	}
	limit, err := parseLimit(setting)
	if err == nil && limit != math.MaxUint64 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(int64(limit / 4 * 3))
	}
	return limit, err
}

func parseLimit(setting string) (uint64, error) {
	// Avoid resource.Quantity, which would then be linked into the small proa-keeper binary too.
	size, err := humanize.ParseBytes(setting)
	switch {
	case err == nil && size == 0:
		return math.MaxUint64, nil
	case err != nil || size < minProcessLimit:
		return 0, fmt.Errorf("%s=%s: want a size of at least 128Mi, like 4Gi, or 0 for no limit", LimitEnv, setting)
	}
	return size, nil
}

// Resident returns the bytes of this process's anonymous resident memory, or 0 if they are unknown.
func Resident() uint64 {
	statm, _ := os.ReadFile("/proc/self/statm")
	var size, resident, shared uint64
	if _, err := fmt.Sscan(string(statm), &size, &resident, &shared); err != nil {
		return 0
	}
	return (resident - min(shared, resident)) * uint64(os.Getpagesize())
}

// OOMScoreAdjust is the server's oom_score_adj. It makes the OOM killer choose BestEffort and Burstable pods before the
// server. Compared with other host services, the server's memory usage is discounted by 25% of total memory.
const OOMScoreAdjust = "-250"

// AdjustOOMScore sets oom_score_adj to OOMScoreAdjust, unless the value is already nonzero or the process
// lacks the privilege.
func AdjustOOMScore() {
	const path = "/proc/self/oom_score_adj"
	if score, err := os.ReadFile(path); err == nil && strings.TrimSpace(string(score)) == "0" {
		_ = os.WriteFile(path, []byte(OOMScoreAdjust), 0o644)
	}
}
