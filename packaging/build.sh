#!/bin/sh
# Builds dist/xenon: one executable file that holds the program and the Deno runtime, for machines that have
# neither Deno nor Node. The same sources and the same runtime give the same bytes. Beside it: what it is made of
# (xenon.cdx.json) and the checksums of the folder (SHA256SUMS).
#
# The file is a short shell script followed by two gzipped files, the program and the runtime. Each is unpacked
# once, under a name made of its SHA-256, so that a new program with the same runtime starts at once.
#
#     packaging/build.sh [OUTPUT]
set -eu

main() {
  repository=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd)
  output=${1:-$repository/dist/xenon}
  case $output in /*) ;; *) output=$PWD/$output ;; esac
  cd "$repository"
  . packaging/parts.sh
  [ -x node_modules/.bin/deno ] || npm ci --no-audit --no-fund >&2
  runtime=$(find_runtime)
  mkdir -p "$(dirname -- "$output")" .cache
  make_scratch "$(dirname -- "$output")/.build.XXXXXX"

  bundle_program "$runtime" "$scratch/program"
  "$runtime" run --quiet -A packaging/pack.ts "$scratch/program" "$scratch/program.js"
  gzip -9n <"$scratch/program.js" >"$scratch/program.gz"
  compress_runtime "$runtime"
  find_packed "$scratch/program.js" | write_launcher >"$scratch/xenon"
  cat "$scratch/program.gz" "$runtime_gz" >>"$scratch/xenon"
  chmod 755 "$scratch/xenon"
  "$runtime" run -A packaging/contents.ts sbom "$scratch/program" "$runtime" "$output.cdx.json"
  mv -f "$scratch/xenon" "$output"
  write_sums "$(dirname -- "$output")"
  echo "build: $output, $(($(wc -c <"$output") / 1000000)) MB, unpacks itself (not by deno compile)" >&2
}

# Compressing the runtime takes much longer than all the rest, so its result is kept.
compress_runtime() {
  runtime_sum=$(sum_of "$1")
  runtime_gz=.cache/deno-$runtime_sum.9.gz
  [ -s "$runtime_gz" ] && return
  gzip -9n <"$1" >"$scratch/runtime.gz"
  mv -f "$scratch/runtime.gz" "$runtime_gz"
}

# The script reads both parts from the end of the file, so it need not know its own length.
find_packed() {
  sed -e "s/@PROGRAM_SUM@/$(sum_of "$1")/" \
    -e "s/@PROGRAM_SIZE@/$(wc -c <"$scratch/program.gz")/" \
    -e "s/@RUNTIME_SUM@/$runtime_sum/" \
    -e "s/@RUNTIME_SIZE@/$(wc -c <"$runtime_gz")/" \
    packaging/find_packed.sh
}

main "$@"
