#!/bin/sh
# Provides an S3 server for the tests, "seaweedfs" or "minio", and prints the path of its program.
#
# $XENON_WEED or $XENON_MINIO names an existing one. Otherwise micromamba unpacks it from conda-forge into .cache.
set -eu

cache=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd)/.cache
name=${1-}
directory=$cache/$name

fail() {
  printf 'fetch_s3_server: %s\n' "$*" >&2
  exit 1
}

case $name in
seaweedfs) package=seaweedfs=4.18 binary=weed check=version variable=XENON_WEED ;;
minio) package=minio-server=2025.01.20.14.49.07 binary=minio check=--version variable=XENON_MINIO ;;
*) fail "name seaweedfs or minio" ;;
esac
given=$(printenv "$variable" || true)
program=${given:-$directory/bin/$binary}

works() { timeout 20 "$program" "$check" >/dev/null 2>&1; }

if ! works; then
  [ -z "$given" ] || fail "$variable names \"$program\", which does not run"
  command -v micromamba >/dev/null 2>&1 ||
    fail "$name is missing; install micromamba, or run: $variable=/path/to/$binary make test-integration"
  mkdir -p "$cache"
  exec 9>"$directory.lock"
  flock -w 600 9 || fail "Another run still holds \"$directory.lock\""
  if ! works; then
    rm -rf "$directory"
    micromamba create --yes --quiet --root-prefix "$directory.packages" --prefix "$directory" \
      --override-channels --channel conda-forge "$package" >"$directory.log" 2>&1 </dev/null ||
      fail "Cannot download $name (log: $directory.log); run: $variable=/path/to/$binary make test-integration"
    rm -rf "$directory.packages" "$directory.log"
  fi
fi
printf '%s\n' "$program"
