package archive

import (
	"context"
	"math/bits"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/userdata/entry"
	"github.com/proa-project/proa/internal/userdata/scanner"
)

// ChooseDeferAfter returns the Sink.DeferAfter with which the copies of all volumes fit into each one's spool, or 0 if all
// files do. It leaves room for the pods' writes. If not even the latest files fit, it returns scanner.ErrNoRoom.
func ChooseDeferAfter(ctx context.Context, volumes []*scanner.Volume) (time.Duration, error) {
	mayLackRoom := func(v *scanner.Volume) bool { return !v.Spool.HasRoom(usedSpace(v.Dir)) } // no volume exceeds that
	if !slices.ContainsFunc(volumes, mayLackRoom) {
		return 0, nil
	}

	// Element i is the space for the files that were changed less than 2^i seconds ago, and are in no earlier element.
	var byAge [32]int64
	for _, v := range volumes {
		v.Estimate(ctx, func(f entry.Metadata) {
			if f.HasContent() && !v.Spool.MayClone(f.Size) {
				seconds := max(0, time.Since(time.Unix(0, f.Ctime))/time.Second)
				byAge[min(bits.Len64(uint64(seconds)), len(byAge)-1)] += min(f.Size, f.Usage) / max(1, f.Links)
			}
		})
	}

	var total int64
	for i, size := range byAge {
		total += size
		if !slices.ContainsFunc(volumes, func(v *scanner.Volume) bool { return !v.Spool.HasRoom(total + total/8) }) {
			continue
		}
		if after := time.Second << i >> 1; after >= scanner.SettleTime {
			return after, nil
		}
		return 0, scanner.ErrNoRoom
	}
	return 0, nil
}

// usedSpace returns the bytes in use on the disk of dir, or 0 if that is unknown.
func usedSpace(dir string) int64 {
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil {
		return 0
	}
	return int64(stat.Blocks-stat.Bfree) * stat.Bsize
}
