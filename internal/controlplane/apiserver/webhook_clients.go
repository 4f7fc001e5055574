package apiserver

import (
	"net"

	"k8s.io/apiserver/pkg/util/webhook"
	"k8s.io/client-go/rest"
	"k8s.io/component-base/tracing"
)

// webhookClients configures the clients of admission and conversion webhooks.
func (s *Server) webhookClients(delegate webhook.AuthenticationInfoResolver) webhook.AuthenticationInfoResolver {
	resolver := webhook.NewDefaultAuthenticationInfoResolverWrapper(nil, nil, s.LoopbackConfig(), tracing.NewNoopTracerProvider())(delegate)
	if s.config.LoopbackDialer == nil {
		return resolver
	}
	return &webhook.AuthenticationInfoResolverDelegator{
		ClientConfigForServiceFunc: resolver.ClientConfigForService,
		ClientConfigForFunc: func(hostPort string) (*rest.Config, error) {
			config, err := resolver.ClientConfigFor(hostPort)
			if host, _, _ := net.SplitHostPort(hostPort); err == nil && (host == "localhost" || net.ParseIP(host).IsLoopback()) {
				config.Dial = s.config.LoopbackDialer.DialContext
			}
			return config, err
		},
	}
}
