package datadir

import (
	"cmp"
	"os"

	"github.com/proa-project/proa/internal/cluster/container"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/runtime/images/layercache"
)

// ImageCache returns the image cache of this process's user. The default is next to the default data directory, and not
// in /var/cache or ~/.cache, where cleanup tools could delete layers that running containers use. When proa itself runs
// in a container, there is no default cache, because only the data directory persists.
func ImageCache() layercache.Setting {
	s := layercache.Setting{Selected: os.Getenv(layercache.Env)}
	if os.Getenv(container.Env) == "" {
		s.Default = cmp.Or(User(), layout.DefaultData) + "-images"
	}
	return s
}
