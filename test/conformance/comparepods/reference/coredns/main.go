// Command coredns is CoreDNS with only those plugins of kubeadm's Corefile that shape responses about the cluster.
// The full build takes ten times as long.
package main

import (
	"github.com/coredns/coredns/coremain"
	_ "github.com/coredns/coredns/plugin/errors"
	_ "github.com/coredns/coredns/plugin/kubernetes"
)

func main() { coremain.Run() }
