#!/usr/bin/env bash
# Prints the Homebrew formula for the archives in a directory:
#   formula.sh VERSION DIRECTORY
set -euo pipefail
version=${1:?usage: formula.sh VERSION DIRECTORY}
cd "${2:?usage: formula.sh VERSION DIRECTORY}"
home=https://github.com/proa-project/proa

cat <<RUBY
class Proa < Formula
  desc "Kubernetes-compatible clusters from one binary"
  homepage "$home"
  version "${version#v}"
  license "Apache-2.0"
RUBY
for os in darwin:macos linux:linux; do
  printf '\n  on_%s do\n' "${os#*:}"
  for arch in arm64:arm amd64:intel; do
    file=proa-${os%:*}-${arch%:*}.tar.gz
    [ -e "$file" ] || continue
    sum=$(sha256sum <"$file")
    printf '    on_%s do\n      url "%s"\n      sha256 "%s"\n    end\n' "${arch#*:}" "$home/releases/download/$version/$file" "${sum%% *}"
  done
  echo '  end'
done
cat <<'RUBY'

  def install
    bin.install "proa"
    doc.install "THIRD_PARTY_NOTICES.txt"
  end

  def caveats
    "Clusters run in a container, so start Docker or podman before `proa up`." if OS.mac?
  end

  test do
    assert_match version.to_s, shell_output("#{bin}/proa version")
  end
end
RUBY
