#!/bin/sh
# Provides SeaweedFS, the S3 server of the tests, and prints the path of its program.
#
# $XENON_WEED names an existing one. Otherwise micromamba unpacks it from conda-forge into .cache/seaweedfs.
set -eu

cache=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd)/.cache
directory=$cache/seaweedfs
program=${XENON_WEED:-$directory/bin/weed}

fail() {
  printf 'fetch_seaweedfs: %s\n' "$*" >&2
  exit 1
}

works() { timeout 20 "$program" version >/dev/null 2>&1; }

if ! works; then
  [ -z "${XENON_WEED-}" ] || fail "XENON_WEED names \"$program\", which does not run"
  command -v micromamba >/dev/null 2>&1 ||
    fail "SeaweedFS is missing; install micromamba, or run: XENON_WEED=/path/to/weed make test-integration"
  mkdir -p "$cache"
  exec 9>"$directory.lock"
  flock -w 600 9 || fail "Another run still holds \"$directory.lock\""
  if ! works; then
    rm -rf "$directory"
    micromamba create --yes --quiet --root-prefix "$directory.packages" --prefix "$directory" \
      --override-channels --channel conda-forge seaweedfs=4.18 >"$directory.log" 2>&1 </dev/null ||
      fail "Cannot download SeaweedFS (log: $directory.log); run: XENON_WEED=/path/to/weed make test-integration"
    rm -rf "$directory.packages" "$directory.log"
  fi
fi
printf '%s\n' "$program"
