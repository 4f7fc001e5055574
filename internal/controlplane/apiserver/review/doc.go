// Package review serves the review kinds of authentication.k8s.io and authorization.k8s.io, such as TokenReview and
// SubjectAccessReview. They are evaluated but not stored.
package review
