package apiserver_test

import (
	"net/http"
	"testing"

	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/proa-project/proa/internal/controlplane/apiserver/apitest"
)

// TestFlowSchemaClassifiesRequests creates a FlowSchema for one user, whose requests then
// belong to it.
func TestFlowSchemaClassifiesRequests(t *testing.T) {
	s := apitest.Start(t)
	ctx, client := t.Context(), s.Client.FlowcontrolV1()
	shares := int32(1)
	level, err := client.PriorityLevelConfigurations().Create(ctx, &flowcontrolv1.PriorityLevelConfiguration{
		ObjectMeta: metav1.ObjectMeta{Name: "small"},
		Spec: flowcontrolv1.PriorityLevelConfigurationSpec{Type: flowcontrolv1.PriorityLevelEnablementLimited, Limited: &flowcontrolv1.LimitedPriorityLevelConfiguration{
			NominalConcurrencyShares: &shares, LimitResponse: flowcontrolv1.LimitResponse{Type: flowcontrolv1.LimitResponseTypeReject}}},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	schema, err := client.FlowSchemas().Create(ctx, &flowcontrolv1.FlowSchema{
		ObjectMeta: metav1.ObjectMeta{Name: "of-noxu"},
		Spec: flowcontrolv1.FlowSchemaSpec{MatchingPrecedence: 1000, PriorityLevelConfiguration: flowcontrolv1.PriorityLevelConfigurationReference{Name: "small"},
			Rules: []flowcontrolv1.PolicyRulesWithSubjects{{
				Subjects:         []flowcontrolv1.Subject{{Kind: flowcontrolv1.SubjectKindUser, User: &flowcontrolv1.UserSubject{Name: "noxu"}}},
				NonResourceRules: []flowcontrolv1.NonResourcePolicyRule{{Verbs: []string{"*"}, NonResourceURLs: []string{"*"}}},
			}}},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	classify := func(user string) (flowSchema, priorityLevel string) {
		config := s.TLSConfig(t, user)
		c, err := rest.HTTPClientFor(config)
		if err != nil {
			t.Fatal(err)
		}
		defer c.CloseIdleConnections()
		r, err := c.Get(config.Host + "/version")
		if err != nil {
			t.Fatal(err)
		}
		r.Body.Close()
		if r.StatusCode != http.StatusOK {
			t.Errorf("%s got %s", user, r.Status)
		}
		return r.Header.Get(flowcontrolv1.ResponseHeaderMatchedFlowSchemaUID), r.Header.Get(flowcontrolv1.ResponseHeaderMatchedPriorityLevelConfigurationUID)
	}
	eventually(t, "the request belongs to the new FlowSchema", func() bool {
		f, p := classify("noxu")
		return f == string(schema.UID) && p == string(level.UID)
	})
	if f, p := classify("somebody"); f == string(schema.UID) || f == "" || p == "" {
		t.Errorf("another user's request belongs to FlowSchema %q and level %q", f, p)
	}
}
