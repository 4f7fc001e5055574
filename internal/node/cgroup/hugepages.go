package cgroup

import (
	"errors"
	"path/filepath"
	"strconv"
	"strings"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/saturate"
)

// limitHugePages limits the use and the reservation of each page size to its amount in the list, or to zero. It does
// nothing without the hugetlb controller of cgroup v2.
func (t *Tree) limitHugePages(dir string, amounts v1.ResourceList) error {
	if !t.v2 {
		return nil
	}
	files, err := filepath.Glob(filepath.Join(t.root, t.base, "hugetlb.*.max")) // includes hugetlb.2MB.rsvd.max
	for _, file := range files {
		name := filepath.Base(file)
		size := strings.Replace(strings.Split(name, ".")[1], "B", "i", 1) // the kernel's 2MB is 2Mi
		amount := amounts[v1.ResourceName(v1.ResourceHugePagesPrefix+size)]
		err = errors.Join(err, t.write("hugetlb", dir, setting{name, strconv.FormatInt(saturate.Value(amount), 10)}))
	}
	return err
}
