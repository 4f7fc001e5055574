package pods

// RestoredAnnotation has the time of the last restore that took an unfinished pod back. Its node then discards what it has
// recorded of the pod before, so that the restore has the same result as on a new host.
const RestoredAnnotation = "proa.dev/restored"
