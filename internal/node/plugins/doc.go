// Package plugins registers the plugins that extend the node agent, such as CSI and DRA drivers, through the plugin
// registration API (k8s.io/kubelet/pkg/apis/pluginregistration).
//
//	socket in plugins_registry ─▶ GetInfo ─▶ Handler of its type ─▶ NotifyRegistrationStatus
//	the socket is gone         ─▶ the plugin is released
//
//	sockets.go    watches the directory
//	register.go   registers the plugin behind each socket
package plugins
