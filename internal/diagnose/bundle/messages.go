package bundle

import (
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/proa-project/proa/internal/sys/lazyregexp"
)

// plainReasons are the reasons of events and statuses whose messages consist of names and numbers only. Other messages
// can quote a command, its output, or the contents of an object.
var plainReasons = strings.Fields(`
	Scheduled FailedScheduling Unschedulable Preempted Pulling Pulled Created Started Killing BackOff CrashLoopBackOff SandboxChanged
	ContainersNotReady ContainersNotInitialized Evicted SuccessfulCreate SuccessfulDelete ScalingReplicaSet
	Starting Rebooted RegisteredNode NodeReady NodeNotReady NodeStatusUnknown KubeletReady KubeletNotReady`)

// knownCauses returns the fixed phrases that may be taken from any error: the kernel's, and common ones of libraries.
var knownCauses = sync.OnceValue(func() []string {
	causes := []string{
		"context deadline exceeded", "context canceled", "i/o timeout", "no such host", "EOF", "not found", "already exists", "forbidden",
		"Unauthorized", "is invalid", "the object has been modified", "failed calling webhook", "exceeded quota", "no leader", "request timed out",
		"database space exceeded", "certificate has expired or is not yet valid", "certificate signed by unknown authority",
		"nil pointer dereference", "index out of range",
	}
	for errno := syscall.EPERM; errno <= syscall.ENOTRECOVERABLE; errno++ {
		causes = append(causes, errno.Error())
	}
	return causes
})

// causesIn replaces text with the knownCauses that it contains.
func causesIn(text string) string {
	found := []string{redacted}
	for _, cause := range knownCauses() {
		if strings.Contains(text, cause) {
			found = append(found, cause)
		}
	}
	return strings.Join(found, ": ")
}

// reduceMessage returns what a bundle may show of an event's or a status's message.
func reduceMessage(reason, message string) string {
	if message == "" || slices.Contains(plainReasons, reason) {
		return message
	}
	return causesIn(message)
}

// leadingWords matches the words with which an error or a log message names what failed. Values follow a colon, a quote
// or a bracket, or are not words.
var leadingWords = lazyregexp.MustCompile(`^(?:(?:[A-Za-z]+(?:'s|v[1-6])?)[,;.]?(?: |$))*(?:[A-Za-z]+: )?`)

// outline reduces free text to its leading words and its known causes.
func outline(text string) string {
	start := leadingWords.FindString(text)
	if start == text {
		return text
	}
	return start + causesIn(text[len(start):])
}
