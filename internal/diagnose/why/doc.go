// Package why collects what the API, the scheduler and the nodes know about a pod. Package explain
// derives the findings and renders them.
package why
