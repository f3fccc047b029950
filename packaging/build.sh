#!/bin/sh
# Builds dist/xenon, a self-extracting executable with the program and the Deno runtime, for hosts without Deno
# or Node. The build is reproducible. Also writes an SBOM (xenon.cdx.json) and checksums (SHA256SUMS).
#
# The file is a shell script followed by the gzipped program and runtime. Each is unpacked once, under a name
# that contains its SHA-256, so that versions with the same runtime share it.
#
#     [CPU=amd64|arm64] packaging/build.sh [OUTPUT]
set -eu

main() {
  repository=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd)
  output=${1:-}
  case $output in /* | '') ;; *) output=$PWD/$output ;; esac
  cd "$repository"
  . packaging/parts.sh
  [ -x node_modules/.bin/deno ] || npm ci --no-audit --no-fund >&2
  choose_cpu
  output=${output:-$repository/dist/xenon$suffix}
  mkdir -p "$(dirname -- "$output")" .cache
  make_scratch "$(dirname -- "$output")/.build.XXXXXX"

  bundle_program "$runtime" "$scratch/program.js"
  gzip -9n <"$scratch/program.js" >"$scratch/program.gz"
  compress_runtime "$shipped"
  find_packed "$scratch/program.js" | write_launcher >"$scratch/xenon"
  cat "$scratch/program.gz" "$runtime_gz" >>"$scratch/xenon"
  chmod 755 "$scratch/xenon"
  "$runtime" run -A packaging/contents.ts sbom "$scratch/program.js" "$shipped" "$output.cdx.json"
  mv -f "$scratch/xenon" "$output"
  write_sums "$(dirname -- "$output")"
  echo "build: $output, $(($(wc -c <"$output") / 1000000)) MB, self-extracting" >&2
}

# Compressing the runtime is by far the slowest step, so the result is cached.
compress_runtime() {
  runtime_sum=$(sum_of "$1")
  runtime_gz=.cache/deno-$runtime_sum.gz
  [ -s "$runtime_gz" ] && return
  gzip -n <"$1" >"$scratch/runtime.gz"
  mv -f "$scratch/runtime.gz" "$runtime_gz"
}

# The launcher locates both parts from the end of the file, so it need not know its own length.
find_packed() {
  sed -e "s/@PROGRAM_SUM@/$(sum_of "$1")/" \
    -e "s/@PROGRAM_SIZE@/$(wc -c <"$scratch/program.gz")/" \
    -e "s/@RUNTIME_SUM@/$runtime_sum/" \
    -e "s/@RUNTIME_SIZE@/$(wc -c <"$runtime_gz")/" \
    -e "s/@MACHINE@/$machine/" \
    packaging/find_packed.sh
}

main "$@"
