// Package services contains the controllers that give Services their endpoints and addresses.
//
// # EndpointSlices
//
// The EndpointSlice controller maintains the EndpointSlices of Services with a selector. The k8s.io/endpointslice
// library computes the slices; this package calls the library on relevant events.
//
// Both this controller and the next withdraw the pods of nodes that others have lost, or that are about to stop; see
// withdraw and package standing.
//
// # Endpoints
//
// The Endpoints controller maintains the Endpoints objects of Services with a selector. They are the predecessor of
// EndpointSlices, and some clients still read them.
//
// repackSubsets brings the subsets of Endpoints into the form that upstream's controllers write.
//
// # Mirroring
//
// The mirroring controller copies the manually managed Endpoints of selectorless Services to EndpointSlices.
//
// # Load balancers
//
// The load balancer controller assigns the nodes' addresses to Services of type LoadBalancer. The service proxy on each
// node accepts connections to these addresses on the Service's ports. Only the cluster's hosts have a route to them. If
// the servers make load balancers public, the addresses of the hosts are assigned too. A Service whose port is taken
// gets a dedicated address from a part of the cluster CIDR that no node has.
//
// The controller ignores Services that set loadBalancerClass or got their addresses from another controller. This lets
// another implementation, such as MetalLB, take over some or all Services.
//
// # Cluster DNS
//
// The DNS controller maintains the kube-dns Service in kube-system, through which pods reach the nodes' DNS resolvers.
// Its cluster IP is in every pod's resolv.conf. To use another resolver, add a selector to the Service; the controller
// then stops managing its endpoints. It also creates the ConfigMap with the default Corefile.
package services
