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

	"github.com/moby/sys/user"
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

// Userns allocates ranges of IDs to pods. The allocation is persisted in the pods' data directories.
type Userns struct {
	dir    string
	blocks uint32 // number of ID blocks allocated to each new pod
	// subordinate lists the subuid(5) and subgid(5) files that assign ID ranges to host users.
	subordinate []string

	mu     sync.Mutex
	ranges map[types.UID]idRange
}

// OpenUserns reads the existing allocations. New pods get idsPerPod IDs, a multiple of IDBlock; 0 means one block.
func OpenUserns(podsDir string, idsPerPod int64) (*Userns, error) {
	u := &Userns{dir: podsDir, blocks: uint32(max(idsPerPod/IDBlock, 1)), ranges: map[types.UID]idRange{}}
	u.subordinate = []string{"/etc/subuid", "/etc/subgid"}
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
	reserved, err := subordinateRanges(u.subordinate)
	if err != nil {
		return idRange{}, err
	}
	r, ok := u.free(reserved)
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

// free returns the first ID range that is neither reserved nor allocated to a pod.
func (u *Userns) free(reserved []idRange) (idRange, bool) {
	taken := slices.AppendSeq(reserved, maps.Values(u.ranges))
	for r := (idRange{u.blocks, u.blocks}); r.first+r.blocks <= lastBlock+1; r.first += u.blocks {
		if !slices.ContainsFunc(taken, r.overlaps) {
			return r, true
		}
	}
	return idRange{}, false
}

// subordinateRanges returns the ID ranges that the subuid and subgid files assign to host users. Pods must not use
// these IDs, because the owner of a range could signal the pod's processes and read its files. Ranges of the "kubelet"
// user are omitted, since by upstream convention they are meant for pods.
func subordinateRanges(files []string) ([]idRange, error) {
	var ranges []idRange
	for _, file := range files {
		entries, err := user.ParseSubIDFile(file)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, fmt.Errorf("read subordinate IDs: %w", err)
		}
		for _, e := range entries {
			if e.Name == "kubelet" || e.Count <= 0 || e.SubID < 0 || e.SubID >= 1<<32 {
				continue
			}
			first, last := e.SubID/IDBlock, (e.SubID+min(e.Count, 1<<32)-1)/IDBlock
			ranges = append(ranges, idRange{uint32(first), uint32(last - first + 1)})
		}
	}
	return ranges, nil
}

func (u *Userns) release(uid types.UID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.ranges, uid)
}
