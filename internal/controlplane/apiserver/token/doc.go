// Package token issues and verifies service account tokens. They are JWTs signed with the cluster's key and bound to a
// service account and usually also to a pod, secret or node. A token is invalid once one of these objects has been
// deleted.
//
//	TokenRequest ─▶ Issuer.sign ─▶ token ─▶ Authenticator: signature, times, audience, the bound objects
//
// It also verifies bootstrap tokens, with which hosts join the cluster.
package token
