// Command conformance tests proa against the official Kubernetes conformance suite: it builds the suite's test binary
// and the images that it needs, starts a cluster of the built bin/proa, runs each test in a dedicated process and
// records the results. With -node it runs upstream's node suite instead.
//
//	assets   the test binary, kubectl and the images; built once per version, shared by all checkouts
//	cluster  bin/proa, as a user would run it
//	testnode the isolated host, API server and node for the node suite
//	registry the images, for pods that ask to pull them
//	suite    the list of tests, and the run of one of them
//	record   the result of each test, kept on disk so that an interrupted run can resume
//	report   records as text, as JUnit and as the summary in docs/internals/conformance.md
//
// It is a separate module because only it may require k8s.io/kubernetes, which the product must never import. The
// staging modules, which k8s.io/kubernetes replaces by directories that are not published, are replaced by the
// published ones.
package main
