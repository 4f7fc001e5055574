package schedule

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"filippo.io/age"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/pace"
	"github.com/proa-project/proa/internal/userdata/archive"
)

// This file keeps the passwords of repositories out of the cluster's state, whose copies need not be encrypted. etcd has
// them encrypted for a key of each server, which is in no backup.

// ServerKey is the private key of a server. The zero value is ready for use.
type ServerKey struct {
	mu      sync.Mutex
	earlier []age.Identity
}

// Load is Renew for a cluster that has never retired its keys.
func (k *ServerKey) Load(path string) (*age.HybridIdentity, error) {
	return k.Renew(path, func() int { return 0 })
}

// Renew returns the key in a file, and replaces it whenever the cluster has retired its keys. The file repeats the first
// of the archive.HostKeys next to it, for releases that know only one key. So a crash between the two writes loses none.
func (k *ServerKey) Renew(path string, retirements func() int) (*age.HybridIdentity, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	history := path + "s"
	if first, err := age.ParseHybridIdentity(string(text)); err == nil && !fspath.Exists(history) {
		if err := atomicfile.Write(history, []byte(archive.HostKeyText(first, 0)), 0o600); err != nil {
			return nil, err
		}
	}
	keys, err := archive.HostKeys(history, retirements())
	if err != nil {
		return nil, err
	}

	k.earlier = nil
	for _, key := range keys[1:] {
		k.earlier = append(k.earlier, key)
	}
	if string(text) == keys[0].String() {
		return keys[0], nil
	}
	return keys[0], atomicfile.Write(path, []byte(keys[0].String()), 0o600)
}

// Earlier returns the keys that Renew has replaced. They open the passwords until the leader has encrypted those again.
func (k *ServerKey) Earlier() []age.Identity {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.earlier
}

// publicKeys begins the keys under which servers publish their publicKey.
const publicKeys = recordKey + "/servers/"

// publicKey counts until the cluster is restored, and for new repositories until it retires its keys.
// That shuts out the servers that have left.
type publicKey struct {
	Origin      Origin `json:"origin"`
	Retirements int    `json:"retirements"`
	Recipient   string `json:"recipient"`
}

// Enroll keeps this server among those that receive the passwords, until ctx is cancelled. Every server runs it.
func (s Schedule) Enroll(ctx context.Context) {
	published := -1
	for {
		if retirements := s.Retirements(); retirements != published {
			if err := s.publish(ctx, retirements); err == nil {
				published = retirements
			} else {
				s.Log.Debug("Failed to publish this server's key for off-site backups", "err", err)
			}
		}
		if !pace.Sleep(ctx, pollInterval) {
			return
		}
	}
}

func (s Schedule) publish(ctx context.Context, retirements int) error {
	key, err := s.Key()
	if err != nil {
		return err
	}
	data, err := json.Marshal(publicKey{s.Origin, retirements, key.Recipient().String()})
	if err == nil {
		_, err = s.Etcd.Put(ctx, publicKeys+s.Node, string(data))
	}
	return err
}

// enrolled returns the keys that the servers of this incarnation have published, and this server's.
func (s Schedule) enrolled(ctx context.Context, retirements int) ([]publicKey, error) {
	own, err := s.Key()
	if err != nil {
		return nil, err
	}
	response, err := s.Etcd.Get(ctx, publicKeys, clientv3.WithPrefix())
	if err != nil {
		return nil, err
	}

	all := []publicKey{{s.Origin, retirements, own.Recipient().String()}}
	for _, kv := range response.Kvs {
		var key publicKey
		isOurs := json.Unmarshal(kv.Value, &key) == nil && key.Origin == s.Origin
		if _, err := age.ParseHybridRecipient(key.Recipient); err == nil && isOurs {
			all = append(all, key)
		}
	}
	return all, nil
}

// awaitServers gives the running servers time to publish their keys, as they do right after a retirement. A password that
// only the leader knows would be lost with it.
func (s Schedule) awaitServers(ctx context.Context, retirements int) {
	const patience, retry = 2 * pollInterval, 100 * time.Millisecond

	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for s.LiveServers != nil {
		enrolled, err := s.enrolled(ctx, retirements)
		if err != nil || len(keysSince(enrolled, retirements)) >= s.LiveServers() || !pace.Sleep(ctx, retry) {
			return
		}
	}
}

// seal encrypts the passwords that this server knows for all servers, and reports whether that has changed any.
//
// A password is for the keys that were not yet retired when its repository began. So a leaked key opens no later repository,
// and a server that has yet to publish its new key can still prune the earlier ones if the leader fails.
func (r *repositories) seal(ctx context.Context) (changed bool, _ error) {
	if !slices.ContainsFunc(r.all, (*knownRepository).isReadable) {
		return false, nil
	}
	retirements := r.Retirements() // before the key is read, which then is at least as recent
	if r.all[len(r.all)-1].SealedFor == "" {
		r.awaitServers(ctx, retirements)
	}
	enrolled, err := r.enrolled(ctx, retirements)
	if err != nil {
		return false, err
	}

	for _, each := range r.all {
		began := retirements
		if number, _, isSealed := strings.Cut(each.SealedFor, "/"); isSealed {
			if n, err := strconv.Atoi(number); err == nil {
				began = min(n, retirements)
			}
		}
		keys := keysSince(enrolled, began)
		servers := fmt.Sprint(began, "/", digest(fmt.Sprint(keys)))
		if !each.isReadable() || each.SealedFor == servers {
			continue
		}

		recipients, err := ParseRecipients(keys)
		if err != nil {
			return false, err
		}
		if each.Sealed, err = each.encryptPassword(recipients); err != nil {
			return false, err
		}
		each.SealedFor = servers
		changed = true
	}
	return changed, nil
}

// keysSince returns the sorted keys that were published after that many retirements.
func keysSince(all []publicKey, retirements int) (keys []string) {
	for _, key := range all {
		if key.Retirements >= retirements {
			keys = append(keys, key.Recipient)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func (r *knownRepository) encryptPassword(recipients []age.Recipient) ([]byte, error) {
	var content bytes.Buffer
	err := archive.Encrypt(&content, recipients, func(w io.Writer) error {
		_, err := fmt.Fprintln(w, r.password)
		return err
	})
	return content.Bytes(), err
}

// unseal sets the passwords that are encrypted for this server.
func (s Schedule) unseal(all []*knownRepository) error {
	for _, each := range all {
		key, err := s.Key()
		if err != nil {
			return err
		}
		keys := []age.Identity{key}
		if s.EarlierKeys != nil {
			keys = append(keys, s.EarlierKeys()...)
		}
		if plain, err := age.Decrypt(bytes.NewReader(each.Sealed), keys...); err == nil {
			_, _ = fmt.Fscanln(plain, &each.password) // age releases no unverified data
		}
	}
	return nil
}

func (r *knownRepository) isReadable() bool { return r.password != "" }

// sharePasswords gives the passwords to the servers that have enrolled since the last backup.
func (s Schedule) sharePasswords(ctx context.Context) error {
	r, err := s.loadRepositories(ctx)
	if err != nil {
		return err
	}
	if changed, err := r.seal(ctx); err != nil || !changed {
		return err
	}
	return r.commit(ctx)
}
