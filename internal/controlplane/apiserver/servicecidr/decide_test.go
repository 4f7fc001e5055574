package servicecidr

import (
	"net/netip"
	"testing"
	"time"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

var now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// cidr returns a ServiceCIDR that was deleted so long ago; a negative time means never.
func cidr(name, prefix string, deleted time.Duration, finalizers ...string) *networkingv1.ServiceCIDR {
	c := &networkingv1.ServiceCIDR{ObjectMeta: metav1.ObjectMeta{Name: name, Finalizers: finalizers}, Spec: networkingv1.ServiceCIDRSpec{CIDRs: []string{prefix}}}
	if deleted >= 0 {
		c.DeletionTimestamp = &metav1.Time{Time: now.Add(-deleted)}
	}
	return c
}

func TestDecide(t *testing.T) {
	const alive = time.Duration(-1)
	address := []netip.Addr{netip.MustParseAddr("10.9.0.7")}
	isReady := func(d Decision) metav1.ConditionStatus {
		if d.Condition == nil {
			return ""
		}
		return d.Condition.Status
	}
	for _, test := range []struct {
		what      string
		c         *networkingv1.ServiceCIDR
		others    []*networkingv1.ServiceCIDR
		allocated []netip.Addr
		want      Decision
		ready     metav1.ConditionStatus
	}{
		{what: "new", c: cidr("a", "10.9.0.0/24", alive), want: Decision{AddFinalizer: true}, ready: metav1.ConditionTrue},
		{what: "deleted while in use", c: cidr("a", "10.9.0.0/24", time.Hour, Finalizer), allocated: address, ready: metav1.ConditionFalse},
		{what: "deleted, another range has the address", c: cidr("a", "10.9.0.0/24", time.Hour, Finalizer), allocated: address,
			others: []*networkingv1.ServiceCIDR{cidr("b", "10.9.0.0/16", alive)}, want: Decision{RemoveFinalizer: true}},
		{what: "deleted, the other range too", c: cidr("a", "10.9.0.0/24", time.Hour, Finalizer), allocated: address,
			others: []*networkingv1.ServiceCIDR{cidr("b", "10.9.0.0/16", time.Hour, Finalizer)}, ready: metav1.ConditionFalse},
		{what: "just deleted", c: cidr("a", "10.9.0.0/24", 4*time.Second, Finalizer), want: Decision{After: 6 * time.Second}},
		{what: "deleted and unused", c: cidr("a", "10.9.0.0/24", 10*time.Second, Finalizer), want: Decision{RemoveFinalizer: true}},
		{what: "deleted, kept by another finalizer", c: cidr("a", "10.9.0.0/24", time.Hour, "example.com/mine"), allocated: address},
	} {
		got := Decide(test.c, append(test.others, test.c), test.allocated, now)
		ready := isReady(got)
		got.Condition = nil
		if got != test.want || ready != test.ready {
			t.Errorf("%s: %+v, Ready %q; want %+v, Ready %q", test.what, got, ready, test.want, test.ready)
		}
	}
}
