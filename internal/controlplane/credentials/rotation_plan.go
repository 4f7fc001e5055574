package credentials

import (
	"fmt"

	"github.com/proa-project/proa/internal/controlplane/pki"
)

// RotationRequest is the rotation step that the operator requests.
type RotationRequest string

const (
	// ContinueRotation advances a key rotation that is in progress. It never starts a rotation or retires the old keys.
	ContinueRotation RotationRequest = "continue"
	// Rotate begins a rotation, unless one is in progress.
	Rotate RotationRequest = "rotate"
	// Retire ends a rotation if nothing needs the old keys.
	Retire RotationRequest = "retire"
	// ForceRetire ends a rotation even if clients still need the old keys.
	ForceRetire RotationRequest = "force-retire"
)

// rotationObservation is the cluster state that determines whether a key rotation can advance.
type rotationObservation struct {
	epoch   uint
	ca      string                    // hash of the signing CA
	servers []string                  // live servers
	reports map[string]rotationReport // by server

	nodes        []nodeState
	credentials  []credentialState // active credentials with a certificate from the old CA
	tokenSecrets []string          // NAMESPACE/NAME of Secrets with a token signed by the old key
}

// rotationReport is a server's self-reported rotation state.
type rotationReport struct {
	Epoch uint     `json:"epoch"`
	Users []string `json:"users,omitempty"` // users who recently authenticated with the old keys
	Key   []byte   `json:"key,omitempty"`   // the public part of the server's hostKey
}

type nodeState struct {
	name  string
	ready bool
	ca    string // the CA that the node has fully switched to
}

type credentialState struct{ id, user, renewedBy string }

// Holdout is a host, credential or client that keeps a key rotation from advancing.
type Holdout struct {
	Kind   string `json:"kind"`
	Name   string `json:"name"`
	Advice string `json:"advice"`
	// Automatic means that the host is expected to switch to the new keys by itself within seconds.
	Automatic bool `json:"automatic,omitempty"`
}

// decideRotation returns whether the rotation moves to the next stage, and the hosts, credentials and clients that are not
// ready for it.
func decideRotation(o rotationObservation, r RotationRequest) (advance bool, holdouts []Holdout) {
	switch pki.StageOf(o.epoch) {
	case pki.Trusting:
		// Only running servers can block this stage. Nodes and clients accept the new CA through its cross-signed
		// certificate, and a stopped server loads the keyring before it serves again.
		holdouts = o.laggingServers()
		return len(holdouts) == 0, holdouts
	case pki.Signing:
		holdouts = append(o.laggingServers(), o.dependents()...)
		return r == ForceRetire || r == Retire && len(holdouts) == 0, holdouts
	default:
		return r == Rotate, nil
	}
}

func (o rotationObservation) laggingServers() (holdouts []Holdout) {
	for _, name := range o.servers {
		if o.reports[name].Epoch < o.epoch {
			holdouts = append(holdouts, Holdout{"server", name, "has not loaded the keys yet; if this persists, see its log", true})
		}
	}
	return holdouts
}

// dependents returns the clients that would lose access if the old keys were retired.
func (o rotationObservation) dependents() (holdouts []Holdout) {
	for _, n := range o.nodes {
		switch {
		case n.ca == o.ca:
		case n.ready:
			const renewing = "is renewing its certificates and its pods' tokens; if this persists, see its log"
			holdouts = append(holdouts, Holdout{"node", n.name, renewing, true})
		default:
			remedy := "is not Ready: start it, or remove it with `proa node remove " + n.name + "`"
			holdouts = append(holdouts, Holdout{"node", n.name, remedy, false})
		}
	}
	for _, c := range o.credentials {
		advice := "issue a new one with `proa kubeconfig`, then run `proa credential revoke " + c.id + "`"
		if c.renewedBy != "" {
			advice = fmt.Sprintf("start the server %s, which renews it, or run `proa credential revoke %s`", c.renewedBy, c.id)
		}
		holdouts = append(holdouts, Holdout{"kubeconfig", fmt.Sprintf("%s (%s)", c.id, c.user), advice, false})
	}
	for _, name := range o.tokenSecrets {
		holdouts = append(holdouts, Holdout{"token Secret", name, "create it again, and give its users the new token", false})
	}
	seen := map[string]bool{}
	for _, server := range o.servers {
		for _, name := range o.reports[server].Users {
			if !seen[name] {
				holdouts = append(holdouts, Holdout{"client", name, "used an old certificate or token in the last two minutes: wait, restart it, or give it new credentials", false})
			}
			seen[name] = true
		}
	}
	return holdouts
}
