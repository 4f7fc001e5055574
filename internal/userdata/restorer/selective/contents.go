package selective

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/userdata"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/repository"
)

// Contents is what a backup has.
type Contents struct {
	Node       string
	Created    time.Time
	Namespaces []Namespace
	Claims     []Claim
}

// Namespace is a namespace in a backup.
type Namespace struct {
	Name    string
	Created time.Time
	Objects int
}

// Claim is a claim in a backup. In one that has only volumes, Name may be that of the volume, without a Namespace.
type Claim struct {
	Namespace, Name string
	Node            string
	State           archive.VolumeState // "" if the claim had no volume
	Reason          string
	Summary
}

// List reads and checks a backup. It downloads none of the data in a repository.
func List(ctx context.Context, source repository.Backup) (contents Contents, err error) {
	var claims []v1.PersistentVolumeClaim
	var volumes map[string]userdata.Volume
	reader := partReader{
		Summarize: true,
		Receiver:  func(archive.VolumeID) *receiver { return nil },
		State: func(info archive.Info, files stateFiles) error {
			if info.VolumesOnly {
				return nil
			}
			s, err := openState(files)
			if err != nil {
				return err
			}
			var errs [3]error
			contents.Namespaces, errs[0] = s.namespaces(ctx)
			claims, errs[1] = typedBelow[v1.PersistentVolumeClaim](ctx, s, claimsDir)
			volumes, errs[2] = s.volumes(ctx)
			return cmp.Or(errs[:]...)
		},
	}
	info, summaries, err := reader.read(ctx, source)
	if err != nil {
		return contents, err
	}

	contents.Node = info.Node
	contents.Created = info.Created
	describe := func(c Claim, id archive.VolumeID) Claim {
		summary, isPresent := summaries[id]
		record := recordOf(id.Volume, isPresent, info)
		c.Summary = summary
		c.State = record.State
		c.Reason = record.Reason
		return c
	}
	for i := range claims {
		c := Claim{Namespace: claims[i].Namespace, Name: claims[i].Name}
		if volume, isBound := volumeOf(&claims[i], volumes); isBound {
			c.Node = volume.Node
			c = describe(c, idOf(volume, info))
		}
		contents.Claims = append(contents.Claims, c)
	}
	if info.VolumesOnly {
		for _, id := range slices.SortedFunc(maps.Keys(summaries), func(a, b archive.VolumeID) int { return cmp.Compare(a.Volume, b.Volume) }) {
			record := recordOf(id.Volume, true, info)
			c := Claim{Namespace: record.Namespace, Name: cmp.Or(record.Name, id.Volume), Node: id.Node}
			contents.Claims = append(contents.Claims, describe(c, id))
		}
	}
	return contents, nil
}

const claimsDir, namespacesDir = "persistentvolumeclaims", "namespaces"

func (s *state) namespaces(ctx context.Context) (all []Namespace, _ error) {
	counts := map[string]int{}
	for key := range s.values {
		if !strings.HasPrefix(key, "events/") {
			counts[namespaceOf(key)]++
		}
	}
	objects, err := s.below(ctx, namespacesDir)
	for _, o := range objects {
		all = append(all, Namespace{Name: o.GetName(), Created: o.GetCreationTimestamp().Time, Objects: counts[o.GetName()]})
	}
	return all, err
}
