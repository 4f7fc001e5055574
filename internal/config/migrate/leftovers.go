package migrate

import (
	"os"
	"slices"
)

// shippedIngress lists the SHA-256 of the built-in ingress manifest of every release, this one included.
var shippedIngress = []string{
	"de4451c96c8eb8660cceb5c3b27ba324a270d27dacb944a58f2ec86059690ca0", // Traefik v3.7.1
	"5132da8fed443a3260aecf73912457f723b23ed2ed449346ae76a336c7cc9d24", // Traefik v3.7.13
	"5eca9125ca66faf76dcb4ff668ce56af62fca63d5e12fefd715aa2316d1d58f2", // with graceful rollouts
	"aab7cb0b44ffdfad241733df2b2dc01b6b440688547dcc15d51c7826b0661c0a", // on every server
}

// ShippedIngress reports whether a manifest with this SHA-256 is a release's own, which an upgrade replaces. Any other
// was edited.
func ShippedIngress(digest string) bool { return slices.Contains(shippedIngress, digest) }

// MarkerAmongVolumes removes the empty directory that marked a volume as used. If a restore has written files into it,
// they stay until the pod is deleted.
func MarkerAmongVolumes(dir string) { _ = os.Remove(dir) }
