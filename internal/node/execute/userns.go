package execute

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// IDBlock is the number of host UIDs and GIDs in a block, the unit of allocation for pod user namespaces. The first
// block is reserved for the host.
const IDBlock = 65536

// lastBlock is the last usable block: the next one contains 4294967295, which the kernel treats as an invalid ID.
const lastBlock = 1<<32/IDBlock - 2

// idRange is a range of host IDs, in units of IDBlock.
type idRange struct{ first, blocks uint32 }

func (r idRange) overlaps(other idRange) bool {
	return r.first < other.first+other.blocks && other.first < r.first+r.blocks
}

func (r idRange) within(other idRange) bool {
	return other.first <= r.first && r.first+r.blocks <= other.first+other.blocks
}

// Userns allocates ranges of IDs to pods. The allocation is persisted in the pods' data directories.
type Userns struct {
	dir    string
	blocks uint32 // number of ID blocks allocated to each new pod
	// subordinate lists the subuid(5) and subgid(5) files that assign ID ranges to host users.
	subordinate []string
	passwd      string // path of the passwd(5) file

	mu     sync.Mutex
	ranges map[types.UID]idRange
}

// OpenUserns reads the existing allocations. New pods get idsPerPod IDs, a multiple of IDBlock; 0 means one block.
func OpenUserns(podsDir string, idsPerPod int64) (*Userns, error) {
	u := &Userns{dir: podsDir, blocks: uint32(max(idsPerPod/IDBlock, 1)), ranges: map[types.UID]idRange{}}
	u.subordinate, u.passwd = []string{"/etc/subuid", "/etc/subgid"}, "/etc/passwd"
	files, err := filepath.Glob(filepath.Join(podsDir, "*", "userns"))
	if err != nil {
		return nil, fmt.Errorf("read user namespaces: %w", err)
	}
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			return nil, fmt.Errorf("read user namespaces: %w", err)
		}
		r := idRange{blocks: 1}
		if n, _ := fmt.Sscan(string(b), &r.first, &r.blocks); n > 0 { // skip a file left empty by a crash; its range was never used
			u.ranges[types.UID(filepath.Base(filepath.Dir(f)))] = r
		}
	}
	return u, nil
}

func (e *Executor) userns(pod *v1.Pod) (*runtimeapi.UserNamespace, error) {
	if pod.Spec.HostUsers == nil || *pod.Spec.HostUsers {
		return nil, nil
	}
	if e.Userns == nil {
		return nil, errors.New("this node does not support user namespaces for pods")
	}
	r, err := e.Userns.allocate(pod.UID)
	if err != nil {
		return nil, err
	}
	mapping := []*runtimeapi.IDMapping{{HostId: r.first * IDBlock, ContainerId: 0, Length: r.blocks * IDBlock}}
	return &runtimeapi.UserNamespace{Mode: runtimeapi.NamespaceMode_POD, Uids: mapping, Gids: mapping}, nil
}

// allocate returns the pod's ID range, allocating one if necessary.
func (u *Userns) allocate(uid types.UID) (idRange, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if r, ok := u.ranges[uid]; ok {
		return r, nil
	}
	host, err := readSubordinateIDs(u.passwd, u.subordinate)
	if err != nil {
		return idRange{}, err
	}
	r, ok := u.free(host)
	if !ok && len(host.pools) > 0 {
		return idRange{}, fmt.Errorf("the subordinate IDs of the user %s have no free range of %d IDs that starts at a multiple of that number", podsUser, u.blocks*IDBlock)
	}
	if !ok {
		return idRange{}, errors.New("no range of user IDs is left")
	}
	content := strconv.FormatUint(uint64(r.first), 10)
	if r.blocks > 1 {
		content += " " + strconv.FormatUint(uint64(r.blocks), 10)
	}
	if err := writeFile(filepath.Join(u.dir, string(uid), "userns"), content, 0o600); err != nil {
		return idRange{}, fmt.Errorf("save user namespace: %w", err)
	}
	u.ranges[uid] = r
	return r, nil
}

// free returns the first ID range that the host allows and that is not allocated to a pod.
func (u *Userns) free(host subordinateIDs) (idRange, bool) {
	taken := slices.Collect(maps.Values(u.ranges))
	for r := (idRange{u.blocks, u.blocks}); r.first+r.blocks <= lastBlock+1; r.first += u.blocks {
		if host.allow(r) && !slices.ContainsFunc(taken, r.overlaps) {
			return r, true
		}
	}
	return idRange{}, false
}

func (u *Userns) release(uid types.UID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.ranges, uid)
}
