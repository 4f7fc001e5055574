#!/usr/bin/env bash
# Lints the Go code: lint.sh [--all] GOLANGCI-LINT
#
# One run covers the default build. Each other build (tags, platform or module) compiles the dependencies again, so it runs
# only for files that the default build leaves out, and that have passed neither here nor on the remote, whose CI uses --all.
set -euo pipefail
export LC_ALL=C

all=false
[ "${1:-}" != --all ] || { all=true && shift; }
linter=${1:?usage: lint.sh [--all] GOLANGCI-LINT}
cd -P "$(dirname "$0")/.."
root=$PWD tags=$(sed -n 's/^TAGS := //p' Makefile) status=0

# The default build includes the public packages' module, through its workspace.
read -r -a patterns <<<"./... $(sed -n 's/^PUBLIC *:= //p' Makefile)"
export GOWORK=$root/pkg/go.work
# cgo's output names its sources by absolute paths, which the linter opens. The flag keeps other checkouts' output out of the run.
CGO_CPPFLAGS="${CGO_CPPFLAGS:-} -DCHECKOUT=$(cksum <<<"$root" | cut -d' ' -f1)"
export CGO_CPPFLAGS

# A source archive has no history. It gets a private one, which starts at its first lint.
if [ ! -e .git ]; then
  git() { command git --git-dir "$root/.cache/lint.git" --work-tree "$root" "$@"; }
  if ! git rev-parse --quiet --verify HEAD >/dev/null 2>&1; then
    mkdir -p .cache && git init --quiet && git add --all -- '*.go' '*go.mod' hack/lint.sh
    git -c user.name=lint -c user.email= commit --quiet --no-verify --no-gpg-sign --message archive
  fi
fi

# Ignored errors, long lines and the findings of other builds are reported only in lines that are newer than this script.
# In a shallow clone, its first commit is the oldest one there.
baseline=$(git log --format=%H --diff-filter=A -- hack/lint.sh | tail -n 1)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# No build compiles test data, or suite.go, which only lists modules.
sources=('*.go' ':!*/testdata/*' ':!test/cmd/conformance/suite.go')

# scratch_git is git with the working tree in its index, so that it also finds the origin of a file that was moved but not
# added. It writes nothing to the repository, which may belong to another user.
cp "$(git rev-parse --git-path index)" "$work/index" && mkdir "$work/objects"
objects=$(realpath "$(git rev-parse --git-path objects)")
scratch_git() {
  GIT_INDEX_FILE=$work/index GIT_OBJECT_DIRECTORY=$work/objects GIT_ALTERNATE_OBJECT_DIRECTORIES=$objects git -c core.quotePath=false "$@"
}
scratch_git add --all -- '*.go'

# lines_since COMMIT prints the lines that are newer than a commit, as FILE:NUMBER.
lines_since() {
  scratch_git diff-index --cached --find-renames=20% -l0 --unified=0 "$1" -- '*.go' | awk -v root="$root" '
    /^\+\+\+ b\// { file = substr($0, 7); sub(/\t$/, "", file) }
    /^@@ / { n = split(substr($3, 2), at, ","); for (i = 0; i < (n > 1 ? at[2] : 1); i++) print root "/" file ":" at[1] + i }'
}
lines_since "$baseline" >"$work/new-lines"
# The findings of these linters are reported only in lines that are newer than the linter's entry in the configuration.
for late in forbidigo gocritic; do
  added=$(git log --format=%H -S $late -- .golangci.yml | tail -n 1)
  lines_since "${added:-HEAD}" | sed "s/^/($late)/"
done >"$work/late-lines"

# report LINTERS prints the findings on standard input, and fails if there are any. It leaves out those of the linters that
# the regular expression matches, unless their line is new.
report() {
  awk -F: -v old=" [(]($1)[)]\$" -v lines="$work/new-lines" -v late="$work/late-lines" '
    BEGIN { while ((getline line <lines) > 0) new[line]; while ((getline line <late) > 0) new[line] }
    match($0, /\((forbidigo|gocritic)\)$/) && !((substr($0, RSTART) $1 ":" $2) in new) { next }
    $0 ~ old && !/ \(typecheck\)$/ && !(($1 ":" $2) in new) { next }
    { print; found = 1 }
    END { exit found }'
}
run=(run --config "$root/.golangci.yml" --enable errcheck --path-mode abs --issues-exit-code 0 --show-stats=false
  --output.text.path stdout --output.text.print-issued-lines=false --output.text.colors=false)

# A line that a reviewer has to scroll. This needs no build.
scratch_git grep -z --files-without-match '^// Code generated .* DO NOT EDIT\.$' -- "${sources[@]}" |
  { LC_ALL=C.UTF-8 xargs -0 grep -HnP '^(?!//go:).{141}' || [ $? = 123 ]; } |
  awk -F: -v root="$root" '{ print root "/" $1 ":" $2 ": the line has more than 140 columns (lll)" }' | report lll || status=1

"$linter" "${run[@]}" "${patterns[@]}" | report errcheck || status=1

# verified prints the hashes of the files that need no other build. A checkout without a remote starts from its last commit.
passed=.cache/lint-passed
verified() {
  local commit=$baseline
  if ! $all; then
    commit=$(git merge-base HEAD '@{upstream}' 2>/dev/null || git merge-base HEAD origin/HEAD 2>/dev/null) || [ -e $passed ] || commit=HEAD
    [ ! -e $passed ] || cat $passed
  fi
  git ls-tree -r "${commit:-$baseline}" | awk '{ print $3 }'
}
verified >"$work/verified"
scratch_git ls-files --stage -- "${sources[@]}" >"$work/files"
pending=$(awk -v root="$root" '
  NR == FNR { old[$1]; next }
  !($2 in old) { sub(/^[^\t]*\t/, ""); print root "/" $0 }' "$work/verified" "$work/files" | sort)

# take MODULE TAGS [VARIABLE=VALUE…] moves the files that a build includes from $pending to $files.
take() {
  local format=''
  files=''
  [[ $pending = *"$1/"* ]] || return 0
  for field in GoFiles CgoFiles TestGoFiles XTestGoFiles; do
    format+="{{range .$field}}{{\$.Dir}}/{{println .}}{{end}}"
  done
  files=$(env --chdir "$1" "${@:3}" go list -e -find -tags "$2" -f "$format" "${patterns[@]}" | sort | comm -12 - <(echo "$pending"))
  pending=$(comm -23 <(echo "$pending") <(echo "$files"))
}

# lint MODULE TAGS [VARIABLE=VALUE…] lints the packages of the pending files that a build includes.
lint() {
  take "$@"
  [ -n "$files" ] || return 0
  mapfile -t packages < <(xargs -d '\n' dirname <<<"$files" | sort -u)
  echo "lint.sh: another build (${*:3}${3:+ }-tags $2) for" "${packages[@]#"$root/"}" >&2
  env --chdir "$1" "${@:3}" "$linter" "${run[@]}" --build-tags "$2" "${packages[@]}" | report '[a-z]+' || status=1
}

take "$root" "$tags"
lint "$root" "$tags,seccomp"
for platform in darwin/arm64 windows/amd64 linux/arm64; do
  lint "$root" "$tags" GOOS=${platform%/*} GOARCH=${platform#*/} CGO_ENABLED=0
done

# lint_module DIRECTORY lints a module that is not in the workspace. gocritic cannot load hack/lintrules there.
lint_module() {
  local patterns=(./...) run=(run --disable gocritic "${run[@]:1}")
  GOWORK=off lint "$root/$1" "$tags"
}
for module in $(git ls-files '*/go.mod' ':!pkg/go.mod'); do lint_module "$(dirname "$module")"; done
if [ -n "$pending" ]; then
  # A release embeds these files, which hack/static.sh overwrites.
  mkdir -p internal/cluster/server/binaries/payload
  touch internal/cluster/server/binaries/payload/{proa-keeper,pause,gateway-api.yaml} internal/cluster/operation/quickstart/quickstart.tar
  lint "$root" "$tags,release"
fi

[ -z "$pending" ] || { printf 'lint.sh: no build includes:\n%s\n' "$pending" >&2 && exit 1; }
[ $status = 0 ] || exit $status
mkdir -p .cache && awk '{ print $2 }' "$work/files" >"$work/passed" && mv -f "$work/passed" $passed
