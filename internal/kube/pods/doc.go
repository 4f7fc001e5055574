// Package pods provides pod helpers that several components need and no published library offers. To sum requests and
// limits, use k8s.io/component-helpers/resource.
package pods
