//go:build !linux

package trust

// aclAdmitsOthers reports false: other systems have no POSIX ACLs, and run only the client, which needs no root.
func (Users) aclAdmitsOthers(string) bool { return false }
