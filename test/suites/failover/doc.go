// Package failover takes hosts away while clients send 20 requests a second, and judges the clients' logs.
//
// The cluster has three servers and an agent. A test takes each role through each event, in a new cluster each time:
// RUN=Services/leader/unplugged selects one. ARGS=-hardship=1m shortens the starvation and the packet loss.
package failover
