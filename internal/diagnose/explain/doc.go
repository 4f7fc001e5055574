// Package explain renders the output of `proa why` and `proa timeline`: what a pod does,
// what it waits for and since when, what would help, and its history as a chart. It is
// pure: the text depends only on the pod, the time and the terminal's style.
//
//	findings.go  why the pod is not running and ready
//	advice.go    remedies
//	why.go       `proa why` as text
//	axis.go      a time axis that is wide where things happen
//	chart.go     `proa timeline` as text
//	style.go     colours, characters, durations
package explain
