package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// judge compares scenarios. Without upstream's binaries it relies on recordings.
type judge struct {
	restores bool // see judgeRestore
	side
	allowlist allowlist
	source    string // this package's directory
	cache     string // directory of upstream's recordings
	out       string // directory of logs and proa's recordings
	tries     int    // maximum number of upstream's runs per scenario
	fresh     bool
	replay    bool
}

// verdict is the result of one scenario.
type verdict struct {
	upstream    [][]facts
	unexplained []difference
}

func (j *judge) compare(ctx context.Context, s scenario) (v verdict, err error) {
	var recordings []recording
	if !j.fresh {
		if recordings, err = loadRecordings(j.upstreamPath(s), s); err != nil {
			return v, err
		}
	}
	if len(recordings) == 0 {
		if recordings, err = j.recordUpstream(ctx, s, nil); err != nil {
			return v, err
		}
	}
	ours, err := j.recordProa(ctx, s)
	if err != nil {
		return v, fmt.Errorf("proa: %w", err)
	}
	proa := factsOf(ours)
	for err == nil {
		for _, r := range recordings[len(v.upstream):] {
			v.upstream = append(v.upstream, factsOf(r))
		}
		v.unexplained = j.allowlist.given(proa).unexplained(s.name, diff(s, v.upstream, proa))
		if len(v.unexplained) == 0 || len(recordings) >= j.tries {
			break
		}
		recordings, err = j.recordUpstream(ctx, s, recordings)
	}
	return v, err
}

func fileName(s scenario, extension string) string {
	return strings.ReplaceAll(s.name, "/", "-") + extension
}

func (j *judge) upstreamPath(s scenario) string {
	if s.quick {
		return filepath.Join(j.source, "testdata", fileName(s, ".json.gz"))
	}
	return filepath.Join(j.cache, fmt.Sprintf("%.8x.json.gz", sha256.Sum256([]byte(s.script()))))
}

// recordUpstream runs upstream's side once more, and saves and returns all of its recordings.
func (j *judge) recordUpstream(ctx context.Context, s scenario, all []recording) ([]recording, error) {
	if j.upstream == "" {
		return nil, errors.New("upstream's recording is missing or outdated; run make compare RUN=Controllers")
	}
	r, err := record(ctx, s, j.side, filepath.Join(j.out, fileName(s, ".upstream.log")))
	if err != nil {
		return nil, fmt.Errorf("upstream: %w", err)
	}
	all = append(all, r)
	return all, saveRecordings(j.upstreamPath(s), s, all...)
}

func (j *judge) recordProa(ctx context.Context, s scenario) (recording, error) {
	path := filepath.Join(j.out, fileName(s, ".json.gz"))
	if j.replay {
		if last, err := loadRecordings(path, s); err == nil && len(last) > 0 {
			return last[0], nil
		}
	}
	r, err := record(ctx, s, side{proa: j.proa}, filepath.Join(j.out, fileName(s, ".proa.log")))
	if err != nil {
		return nil, err
	}
	return r, saveRecordings(path, s, r)
}

// maxShown limits the differences shown for a scenario. Later ones usually follow from the first.
const maxShown = 12

func (v verdict) differences(s scenario) string {
	var b strings.Builder
	for i, d := range v.unexplained {
		if i == maxShown {
			fmt.Fprintf(&b, "  and %d more\n", len(v.unexplained)-i)
			break
		}
		if i == 0 || d.step != v.unexplained[i-1].step {
			fmt.Fprintf(&b, "  step %d: %.160s\n", d.step+1, strings.Join(s.steps[d.step], " & "))
		}
		fmt.Fprintf(&b, "    %s\n      upstream: %s\n      proa:     %s\n", d.key, cmp.Or(d.upstream, "(none)"), cmp.Or(d.proa, "(none)"))
	}
	return b.String()
}

// story returns the steps, each with the facts that it changed on upstream's side.
func (v verdict) story(s scenario) string {
	var b strings.Builder
	var previous facts
	for i, current := range v.upstream[0] {
		fmt.Fprintf(&b, "  step %d: %s\n", i+1, strings.Join(s.steps[i], " & "))
		for _, key := range slices.Sorted(maps.Keys(current)) {
			if current[key] != previous[key] && current[key] != "" {
				fmt.Fprintf(&b, "    %s = %s\n", key, current[key])
			}
		}
		previous = current
	}
	return b.String()
}
