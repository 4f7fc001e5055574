// Package pods has functions about pods that several components need and no published library provides. Sums of
// requests and limits are in k8s.io/component-helpers/resource.
package pods
