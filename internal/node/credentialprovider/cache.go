package credentialprovider

import (
	"fmt"
	"sync"
	"time"

	"github.com/distribution/reference"
	credentialprovider "k8s.io/kubelet/pkg/apis/credentialprovider/v1"
)

type auths map[string]credentialprovider.AuthConfig

// cache holds the responses of a plugin. Its lock is held while the plugin runs, so that pods that start concurrently
// trigger only one call.
type cache struct {
	mu      sync.Mutex
	entries map[string]entry
	now     func() time.Time
}

type entry struct {
	auth    auths
	expires time.Time
}

func newCache() *cache { return &cache{entries: map[string]entry{}, now: time.Now} }

// get returns the credentials for an image from a cached plugin response that covers it, or else from ask.
func (c *cache) get(p provider, image reference.Named, ask func() (*credentialprovider.CredentialProviderResponse, error)) (auths, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	for key, e := range c.entries {
		if !now.Before(e.expires) {
			delete(c.entries, key)
		}
	}
	keys := map[credentialprovider.PluginCacheKeyType]string{
		credentialprovider.ImagePluginCacheKeyType:    image.Name(),
		credentialprovider.RegistryPluginCacheKeyType: reference.Domain(image),
		credentialprovider.GlobalPluginCacheKeyType:   "",
	}
	for _, key := range keys {
		if e, has := c.entries[key]; has {
			return e.auth, nil
		}
	}
	response, err := ask()
	if err != nil {
		return nil, err
	}
	key, known := keys[response.CacheKeyType]
	if !known {
		return nil, fmt.Errorf("%s returned the unknown cacheKeyType %q", p.binary, response.CacheKeyType)
	}
	duration := p.DefaultCacheDuration.Duration
	if response.CacheDuration != nil {
		duration = response.CacheDuration.Duration
	}
	if duration > 0 {
		c.entries[key] = entry{auth: response.Auth, expires: c.now().Add(duration)}
	}
	return response.Auth, nil
}
