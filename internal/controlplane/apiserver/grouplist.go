package apiserver

import (
	"maps"
	"slices"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/endpoints/discovery"
)

// groupSource identifies the origin of groups that are added and removed at run time.
type groupSource string

const (
	fromCustomResources groupSource = "custom resources"
	fromAPIServices     groupSource = "other servers"
)

// groupList maintains the dynamic API groups, from CRDs and APIServices, in legacy discovery (/apis).
type groupList struct {
	manager discovery.GroupManager
	fixed   map[string]bool // built-in groups, which never change

	mu       sync.Mutex
	versions map[groupSource]map[string][]string // served versions, keyed by source and group name
	listed   map[string]metav1.APIGroup
}

func newGroupList(m discovery.GroupManager) *groupList {
	l := &groupList{manager: m, fixed: map[string]bool{}, versions: map[groupSource]map[string][]string{}, listed: map[string]metav1.APIGroup{}}
	for _, g := range groups {
		l.fixed[g.Name] = true
	}
	return l
}

// set replaces the groups of one source. The map holds the served versions of each group.
func (l *groupList) set(source groupSource, versions map[string][]string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.versions[source] = versions
	merged := map[string][]string{}
	for _, source := range slices.Sorted(maps.Keys(l.versions)) {
		for group, versions := range l.versions[source] {
			for _, v := range versions {
				if !l.fixed[group] && !slices.Contains(merged[group], v) {
					merged[group] = append(merged[group], v)
				}
			}
		}
	}
	for name, versions := range merged {
		slices.SortFunc(versions, newestVersionFirst)
		l.listed[name] = newAPIGroup(name, versions)
		l.manager.AddGroup(l.listed[name])
	}
	for name := range l.listed {
		if merged[name] == nil {
			l.manager.RemoveGroup(name)
			delete(l.listed, name)
		}
	}
}

// aggregatedGroup returns a group provided by an APIService.
func (l *groupList) aggregatedGroup(name string) (metav1.APIGroup, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.versions[fromAPIServices][name] == nil {
		return metav1.APIGroup{}, false
	}
	g, ok := l.listed[name]
	return g, ok
}

func newAPIGroup(name string, versions []string) metav1.APIGroup {
	g := metav1.APIGroup{Name: name}
	for _, v := range versions {
		g.Versions = append(g.Versions, metav1.GroupVersionForDiscovery{GroupVersion: name + "/" + v, Version: v})
	}
	g.PreferredVersion = g.Versions[0]
	return g
}
