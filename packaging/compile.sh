#!/bin/sh
# Builds dist/xenon-compiled with `deno compile`: a native executable that needs no shell and no cache directory.
# Deno downloads its base binary (denort) for this on first use. Offline, set DENORT_BIN to that binary.
#
#     packaging/compile.sh [OUTPUT]
set -eu

main() {
  repository=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd)
  output=${1:-$repository/dist/xenon-compiled}
  case $output in /*) ;; *) output=$PWD/$output ;; esac
  cd "$repository"
  . packaging/parts.sh
  runtime=$(find_runtime)
  mkdir -p "$(dirname -- "$output")"
  make_scratch "$(dirname -- "$output")/.compile.XXXXXX"

  # The same bundle and V8 flags as in every other package.
  bundle_program "$runtime" "$scratch/xenon.js"
  v8_flags=$(sed -n 's/^v8_flags=//p' packaging/launch.sh)
  "$runtime" compile --quiet --no-config --no-lock --no-check --no-npm -A --v8-flags="$v8_flags" \
    --output "$scratch/xenon" "$scratch/xenon.js" || fail "deno compile failed (see above)"
  # With a wrong base binary, deno compile succeeds but the result is not xenon.
  [ "$("$scratch/xenon" version 2>/dev/null </dev/null)" = "xenon $(build_version)" ] ||
    fail "The compiled executable does not run xenon"
  mv -f "$scratch/xenon" "$output"
  write_sums "$(dirname -- "$output")"
  echo "build: $output, $(($(wc -c <"$output") / 1000000)) MB" >&2
}

fail() {
  deno_version=$("$runtime" eval 'console.log(Deno.version.deno)')
  cat >&2 <<END
compile: $1.
It needs Deno's base binary, denort $deno_version, which Deno downloads from its release server.
Without access to that server, copy denort from that Deno release and run DENORT_BIN=/path/to/denort make compile,
or run "make build" for a self-extracting executable instead.
END
  exit 1
}

main "$@"
