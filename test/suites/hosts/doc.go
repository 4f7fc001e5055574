// Package hosts has the suites that run a user's shell scripts on isolated hosts. Each needs more than `make test`
// provides, and is skipped unless its target of the Makefile runs it.
//
//   - driver-test: the Docker driver, as a user without root, against a daemon on another host.
//   - placement-test: the same features in every combination of placement, lifetime and origin. Package plan decides which
//     combinations must work, and which must be rejected.
//   - firewall-test: each kind of port, backend and address family under Debian's ufw and firewalld.
//   - kind-test: the node image, with the real kind and a real dockerd.
//   - tutorial-test: the manual's tutorials, followed literally.
//   - outside-test: other projects' e2e suites, through proa's kind command. Each is a script: see outside/suite.sh.
package hosts
