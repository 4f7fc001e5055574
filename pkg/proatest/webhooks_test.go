package proatest

import "testing"

func TestRedirectLeavesSchemasAlone(t *testing.T) {
	type object = map[string]any
	schema := object{"openAPIV3Schema": object{"properties": object{"clientConfig": object{"type": "object"}}}}
	if (WebhookServer{}).redirect(schema, "ca") {
		t.Errorf("the schema became %v", schema)
	}
}
