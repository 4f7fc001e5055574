package selective

import (
	"encoding/base64"
	"slices"
	"strings"
	"testing"
)

func TestACopyNamesWhatLeadsToItsOriginal(t *testing.T) {
	uri := base64.StdEncoding.EncodeToString([]byte("postgresql://app:secret@db.shop:5432/app"))
	const env = "{containers: [{env: [{name: DB, value: db.shop.svc}]}]}"
	for text, leads := range map[string]bool{
		"v1 Secret x data: {uri: " + uri + "}":                       true,
		`v1 ConfigMap x data: {a: "hosts:\ndb.shop"}`:                true,
		"v1 ConfigMap x data: {a: '<host>DB.shop</host>'}":           true,
		"v1 ConfigMap x data: {a: db-0.db.shop.svc.cluster.local.}":  true,
		"v1 Service x spec: {externalName: db.shop.svc}":             true,
		"v1 Pod x spec: " + env:                                      true,
		"apps/v1 Deployment x spec: {template: {spec: " + env + "}}": true,
		"x.test/v1 Pool x spec: {host: db.shop}":                     true,

		"v1 ConfigMap x data: {a: db}":                  false,
		"v1 ConfigMap x data: {a: www.shop}":            false,
		"v1 ConfigMap x data: {a: my-db.shop}":          false,
		"v1 ConfigMap x data: {a: db.shop-test}":        false,
		"v1 ConfigMap x data: {a: db.shop.example.com}": false,
		"x.test/v1 Pool x status: {host: db.shop}":      false,

		"v1 Secret x type: helm.sh/release.v1, data: {uri: " + uri + "}": false,
	} {
		_, c := copyOfItems(t, "", text, "v1 Service db spec: {}")
		isNamed := slices.ContainsFunc(c.warnings, func(warning string) bool {
			return strings.Contains(warning, "Services of shop") && strings.HasSuffix(warning, " x")
		})
		if isNamed != leads {
			t.Errorf("%s: got the warnings %q; want one that names it: %v", text, c.warnings, leads)
		}
	}
}
