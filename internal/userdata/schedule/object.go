package schedule

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Origin identifies the history that a backup is of.
type Origin struct {
	Cluster string // a digest of the cluster's ID
	// Incarnation tells a cluster from one that was restored from its backup, and may be running alongside it.
	Incarnation int64
}

// OriginOf returns the origin of the backups of the cluster with that ID.
func OriginOf(clusterID string, incarnation int64) Origin {
	return Origin{Cluster: digest(clusterID), Incarnation: incarnation}
}

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

// Contents specifies which volumes a backup has.
type Contents string

// The contents of a backup.
const (
	StateOnly   Contents = "state"
	SomeVolumes Contents = "partial" // volumes were missing or inconsistent, or --allow-partial has allowed that
	AllVolumes  Contents = "volumes" // all that a backup can have
)

// allContents is ordered from the least to the most.
var allContents = []Contents{StateOnly, SomeVolumes, AllVolumes}

// Object is a backup in a bucket. The fields before Size are part of its name.
type Object struct {
	Origin
	// Sequence exceeds that of all backups that the cluster had there when this one began. It orders them without a clock.
	Sequence  int64
	Created   time.Time
	Scheduled bool
	Contents  Contents
	Encrypted bool
	Size      int64 // bytes

	modified int64 // see modificationOf
}

const (
	namePrefix             = "proa_"
	extension, ageSuffix   = ".tar.zst", ".age"
	timeLayout             = "2006-01-02T15-04-05Z"
	scheduledName, oneName = "scheduled", "manual"
	sequenceBits           = 48 // a larger number is not ours, and could overflow
)

// Name returns proa_CLUSTER_SEQUENCE_TIME_INCARNATION_KIND_CONTENTS.tar.zst[.age].
func (o Object) Name() string {
	kind, suffix := oneName, extension
	if o.Scheduled {
		kind = scheduledName
	}
	if o.Encrypted {
		suffix += ageSuffix
	}
	created := o.Created.UTC().Format(timeLayout)
	return fmt.Sprintf("%s%s_%06d_%s_%d_%s_%s%s", namePrefix, o.Cluster, o.Sequence, created, o.Incarnation, kind, o.Contents, suffix)
}

// parseName is the inverse of Name. It rejects any other name, so that foreign objects are never deleted.
func parseName(name string) (o Object, ok bool) {
	stem, _, _ := strings.Cut(name, ".")
	fields := strings.Split(stem, "_")
	if len(fields) != 7 {
		return Object{}, false
	}

	// A field that cannot be parsed gives another name.
	o.Cluster, o.Scheduled, o.Contents = fields[1], fields[5] == scheduledName, Contents(fields[6])
	sequence, err := strconv.ParseUint(fields[2], 10, sequenceBits)
	o.Created, _ = time.Parse(timeLayout, fields[3])
	o.Incarnation, _ = strconv.ParseInt(fields[4], 10, 64)
	o.Sequence, o.Encrypted = int64(sequence), strings.HasSuffix(name, ageSuffix)
	_, clusterErr := hex.DecodeString(o.Cluster)

	known := slices.Contains(allContents, o.Contents)
	return o, err == nil && clusterErr == nil && known && o.Name() == name
}

// SequenceOf returns the sequence number in the name of a backup, or 0 if proa has not chosen that name.
func SequenceOf(name string) int64 {
	if o, ok := parseName(name); ok {
		return o.Sequence
	}
	return 0
}

// IsFile reports whether a path in a bucket names one backup, rather than a directory of them.
func IsFile(path string) bool {
	return strings.HasSuffix(strings.TrimSuffix(path, ageSuffix), extension)
}

func lastFirst(a, b Object) int {
	return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(b.Sequence, a.Sequence), b.Created.Compare(a.Created))
}

func (o Object) isManagedBy(origin Origin) bool { return o.Scheduled && o.Origin == origin }

func nextSequence(all []Object, cluster string) int64 {
	var last int64
	for _, o := range all {
		if o.Cluster == cluster {
			last = max(last, o.Sequence)
		}
	}
	return last + 1
}

// lostEncryption reports whether the last scheduled backup of the cluster is encrypted, and of another incarnation. The
// input must be sorted by lastFirst.
func lostEncryption(all []Object, origin Origin) bool {
	last := slices.IndexFunc(all, func(o Object) bool { return o.Scheduled && o.Cluster == origin.Cluster })
	return last >= 0 && all[last].Encrypted && all[last].Origin != origin
}

// longestUpload is the age from which an unfinished upload of `proa backup` counts as abandoned.
const longestUpload = 7 * 24 * time.Hour

// isAbandonedBy reports whether the uploader of an unfinished backup has died, or has been replaced, before the next one.
func (o Object) isAbandonedBy(next Object) bool {
	if o.Scheduled { // a schedule has one uploader
		return next.Scheduled && o.Origin == next.Origin
	}
	return o.Cluster == next.Cluster && next.Created.Sub(o.Created) > longestUpload
}

// Latest returns the backup that was written last, or an error if the user may mean another. clusterID is that of the
// cluster to replace, or "" on an empty host. The input must be sorted as the Store returns it.
func Latest(all []Object, takeovers []Takeover, clusterID string) (Object, error) {
	if clusterID != "" {
		all = ofCluster(all, digest(clusterID))
		if len(all) == 0 {
			return Object{}, errors.New("there is no backup of this host's cluster")
		}
	}
	if len(all) == 0 {
		return Object{}, errors.New("there is no backup")
	}

	if all[len(all)-1].Cluster != all[0].Cluster {
		return Object{}, errors.New("there are backups of several clusters")
	}
	now := standingOf(all, takeovers)
	last := now.last
	if len(now.rivals) > 0 {
		return Object{}, ProvisionalError{Confirmed: last, Provisional: now.rivals[0]}
	}
	if from, isInDoubt := doubtOf(all, takeovers, last.Origin); isInDoubt && last.Sequence >= from {
		return Object{}, fmt.Errorf("its backups from number %06d on are provisional, because a clone of a server may have written them", from)
	}

	hasMore := func(o Object) bool {
		return slices.Index(allContents, o.Contents) > slices.Index(allContents, last.Contents)
	}
	if i := slices.IndexFunc(all, hasMore); i >= 0 {
		return Object{}, LacksVolumesError{Last: last, Earlier: all[i]}
	}
	return last, nil
}

// LacksVolumesError means that the user must choose between the latest state and more volumes.
type LacksVolumesError struct{ Last, Earlier Object }

func (LacksVolumesError) Error() string {
	return "the last backup lacks volumes that an earlier one has"
}
