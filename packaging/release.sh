#!/bin/sh
# Builds the files of a release in dist/release: for both CPUs, the executable, its SBOM and the packages.
# It refuses uncommitted changes, sources that have not passed the full suite, and vulnerable dependencies.
# SKIP_AUDIT=1 omits the dependency audit, which xenon.audit.txt records. RELEASE_TAG must match the version.
set -eu

main() {
  cd -- "$(dirname -- "$0")/.."
  . packaging/parts.sh
  version=$(source_version)

  changes=$(git status --porcelain) || refuse "this is not a git checkout"
  [ -z "$changes" ] || refuse "commit or remove these changes first:
$changes"
  grep -qxF "## $version" CHANGELOG.md ||
    refuse "CHANGELOG.md has no section for it; set the version with: npm version --no-git-tag-version VERSION"
  [ "${RELEASE_TAG:-v$version}" = "v$version" ] || refuse "its tag must be v$version, not $RELEASE_TAG"
  command -v rpmbuild >/dev/null || refuse "rpmbuild is missing; run: apt-get install rpm"
  mysqld=$(packaging/fetch_mysql.sh)
  XENON_MYSQLD=$mysqld THOROUGH=1 node_modules/.bin/deno run -A tests/run.ts --check ||
    refuse "the full suite has not passed"
  if [ "${SKIP_AUDIT:-}" = 1 ]; then
    audit="SKIPPED with SKIP_AUDIT=1; the dependencies were not checked for vulnerabilities"
  else
    npm audit --omit=dev ||
      refuse "npm audit found a vulnerability or could not run; if it is unavailable, run: make release SKIP_AUDIT=1"
    audit=passed
  fi

  rm -rf dist/release
  mkdir -p dist/release
  add_files amd64 xenon
  add_files arm64 xenon-arm64
  echo "Dependency audit: $audit" >dist/release/xenon.audit.txt
  write_sums dist/release
  echo "release: xenon $(build_version) is in dist/release"
  cat dist/release/SHA256SUMS dist/release/xenon.audit.txt
}

# add_files CPU NAME: NAME is that of the executable in the release, whichever machine builds it.
add_files() {
  make --no-print-directory packages CPU="$1"
  if [ "$1" = "$(cpu_name "$(uname -m)")" ]; then built=dist/xenon; else built=dist/xenon-$1; fi
  cp "$built" "dist/release/$2"
  cp "$built.cdx.json" "dist/release/$2.cdx.json"
  cp "$(readlink -f "$built.deb")" "$(readlink -f "$built.rpm")" dist/release
}

refuse() {
  echo "release: Cannot release $version: $1" >&2
  exit 1
}

main
