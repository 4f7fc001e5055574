// Package credentials issues and renews the certificates of a server and its admin kubeconfig. The CAs
// are in package pki.
package credentials
