package e2e

import (
	"strings"
	"testing"
)

const webPolicies = `
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web, namespace: NAMESPACE}
spec: {podSelector: {matchLabels: {app: web}}, ingress: [{from: [{podSelector: {matchLabels: {app: friend}}}], ports: [{port: http}]}]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: captive, namespace: NAMESPACE}
spec: {podSelector: {matchLabels: {app: captive}}, policyTypes: [Egress]}
`

// TestNetworkPolicies checks that policies apply from a pod's first packet, do not block probes, and stop applying when
// they are deleted.
func TestNetworkPolicies(t *testing.T) {
	t.Parallel()
	s := begin(t)
	s.apply(webPolicies)
	web := strings.Replace(busybox("web", httpd, ""), "  - name: c", `  - name: c
    ports: [{name: http, containerPort: 8080}]
    readinessProbe: {httpGet: {port: http}, periodSeconds: 1}`, 1)
	s.apply(web + "---" + busybox("friend", shell, "") + "---" + busybox("stranger", shell, ""))
	address := s.ready("web").Status.PodIP + ":8080"
	s.ready("friend")
	s.ready("stranger")
	reaches := func(from, seconds string) bool {
		_, _, code := s.piped(nil, nil, "exec", from, "--", "timeout", seconds, "wget", "-qO-", "http://"+address)
		return code == 0
	}
	if friend, stranger := reaches("friend", "30"), reaches("stranger", "2"); !friend || stranger {
		t.Errorf("friend %v, stranger %v: want only the friend to reach the web server", friend, stranger)
	}
	s.apply(busybox("captive", "timeout 2 wget -qO- http://"+address+" && echo connected || echo isolated; sleep 3600", ""))
	s.ready("captive")
	// The shell also reports on standard error that wget was terminated, in a log line before or after this one.
	s.until("the captive pod's first connection fails", func() bool { return strings.Contains(s.kubectl("logs", "captive"), "isolated\n") })
	for from, want := range map[string]string{"friend": "ingress is allowed by " + s.namespace + "/web", "stranger": "ingress is denied", "captive": "egress is denied"} {
		out, err := s.cluster.Proa(t.Context(), "why", "-n", s.namespace, "--from", from, "--to", "web:http")
		if err != nil {
			t.Fatal(err)
		}
		s.contains(out, want)
	}
	s.kubectl("delete", "networkpolicy", "web")
	s.until("the stranger reaches the web server", func() bool { return reaches("stranger", "2") })
}
