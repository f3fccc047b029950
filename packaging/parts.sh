# shellcheck shell=sh
# Functions shared by all package builds. Source this file in the repository's root.

# The npm package `deno` is only a launcher. The binary is in a separate package for each platform.
find_runtime() {
  for candidate in node_modules/@deno/*/deno; do
    if "$candidate" --version >/dev/null 2>&1; then
      echo "$candidate"
      return
    fi
  done
  echo "build: Cannot find a Deno binary for this machine in node_modules/@deno: run npm ci" >&2
  exit 1
}

# Debian's name for a CPU.
cpu_name() {
  case $1 in
    amd64 | x86_64) echo amd64 ;;
    arm64 | aarch64) echo arm64 ;;
    *) echo "build: Deno has no runtime for the CPU \"$1\": set CPU to amd64 or arm64" >&2 && exit 1 ;;
  esac
}

# Reads $CPU, by default this machine's. Sets $cpu, the kernel's name for it in $machine, the $runtime that runs the
# build, the $shipped runtime, and a $suffix for the names of files that this machine cannot run.
# shellcheck disable=SC2034 # The build scripts use the variables.
choose_cpu() {
  runtime=$(find_runtime)
  cpu=$(cpu_name "${CPU:-$(uname -m)}")
  if [ "$cpu" = amd64 ]; then machine=x86_64 platform=x64; else machine=aarch64 platform=arm64; fi
  shipped=$runtime suffix=
  [ "$machine" != "$(uname -m)" ] || return 0
  suffix=-$cpu
  fetch_runtime "@deno/linux-$platform-glibc"
}

# fetch_runtime PACKAGE: sets $shipped to its binary, with the version and checksum of package-lock.json.
# npm installs only the package for this machine.
fetch_runtime() {
  locked="require('./package-lock.json').packages['node_modules/$1']"
  wanted=$1@$(node -p "$locked.version")
  shipped=.cache/runtimes/$wanted/deno
  [ ! -x "$shipped" ] || return 0
  mkdir -p "${shipped%/*}"
  download=$(mktemp -d "${shipped%/*}/.new.XXXXXX")
  npm pack --loglevel=error --pack-destination "$download" "$wanted" >/dev/null
  expected=$(node -p "Buffer.from($locked.integrity.replace('sha512-', ''), 'base64').toString('hex')")
  if [ "$(cat "$download"/*.tgz | sha512sum)" != "$expected  -" ]; then
    rm -r "$download"
    echo "build: The download of $wanted does not have the checksum in package-lock.json" >&2
    exit 1
  fi
  tar -xzf "$download"/*.tgz -C "$download" package/deno
  chmod 755 "$download/package/deno"
  mv -f "$download/package/deno" "$shipped"
  rm -r "$download"
}

# bundle_program RUNTIME FILE: bundles main.ts into one JavaScript file.
# Libraries come from node_modules, so that the module paths in the bundle are the same on every machine.
# Do not add --minify: the minifier drops `using` declarations whose variable is unused, and so their cleanup.
bundle_program() {
  "$1" bundle --quiet --platform deno --node-modules-dir=manual --no-lock --output "$2" main.ts >&2
  sed -i "1i const XENON_BUILD = \"$(build_version)\";" "$2"
}

# Prints the launcher. Standard input supplies the lines that locate the program and the runtime.
write_launcher() {
  sed -e '/^@FIND@$/r /dev/stdin' -e '/^@FIND@$/d' packaging/launch.sh
}

# make_scratch TEMPLATE: sets $scratch to a temporary directory that is removed on exit.
make_scratch() {
  scratch=$(mktemp -d "$1")
  trap 'rm -rf "$scratch"' EXIT
  trap 'exit 130' INT
  trap 'exit 143' TERM
}

sum_of() {
  sha256sum <"$1" | cut -d ' ' -f 1
}

# write_sums DIRECTORY: writes SHA256SUMS for all build outputs in it.
write_sums() (
  cd "$1" || exit
  find . -maxdepth 1 -type f -name 'xenon*' -printf '%P\n' | LC_ALL=C sort | xargs sha256sum >SHA256SUMS
)

source_version() {
  sed -n 's/^  "version": "\(.*\)",$/\1/p' package.json
}

# What a build reports, such as 1.2.0-dev+1a2b3c4d. Outside a git checkout the commit is unknown and omitted.
build_version() {
  commit=$(git --git-dir=.git describe --always --abbrev=8 --exclude='*' --dirty=.modified 2>/dev/null || true)
  echo "$(source_version)${commit:++$commit}"
}

# dpkg and rpm sort 1.2.0~dev before 1.2.0.
package_version() {
  source_version | tr - '~'
}

# Unix time of the last commit, or the changelog's modification time outside a git checkout.
time_of_sources() {
  echo "${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || stat -c %Y CHANGELOG.md)}"
}

# lay_out_tree ROOT UNITS: installs all files of a package under ROOT, and the systemd units in ROOT/UNITS.
lay_out_tree() {
  program=$1/usr/lib/xenon/xenon.js
  documents=$1/usr/share/doc/xenon
  manual=$1/usr/share/man/man1
  mkdir -p "$1/usr/lib/xenon" "$1/usr/bin" "$documents/examples" "$manual"
  install -m 755 "$shipped" "$1/usr/lib/xenon/deno"
  bundle_program "$runtime" "$program"
  write_launcher <packaging/find_installed.sh >"$1/usr/bin/xenon"
  chmod 755 "$1/usr/bin/xenon"
  ln -s xenon "$1/usr/bin/xenoncli"

  "$runtime" run -A packaging/manual.ts "$manual" "$(date -u -d "@$SOURCE_DATE_EPOCH" +%F)"
  gzip -9n "$manual"/*.1
  ln -s xenon.1.gz "$manual/xenoncli.1.gz"
  "$runtime" run -A packaging/contents.ts licences "$program" "$shipped" "$documents/licences"
  install -m 644 README.md CHANGELOG.md "$documents"
  find docs -type f -exec install -D -m 644 {} "$documents/{}" \;
  install -m 644 config.example.toml "$documents/examples/xenon.toml"
  install -m 644 packaging/prometheus/*.yml packaging/grafana/*.json "$documents/examples"
  for file in packaging/ansible/xenon/*/*.yml; do
    install -D -m 644 "$file" "$documents/examples/${file#packaging/}"
  done

  install -D -m 644 packaging/publish/common.sh "$1/usr/lib/xenon/publish/common.sh"
  for recipe in dns aws gcp azure hetzner; do
    install -m 755 "packaging/publish/$recipe" "$1/usr/lib/xenon/publish"
  done

  install -D -m 644 packaging/xenon.service "$1/$2/xenon.service"
  for unit in mysql mysqld; do
    install -D -m 644 packaging/xenon-switchover.conf "$1/$2/$unit.service.d/xenon-switchover.conf"
  done
  install -D -m 644 packaging/xenon.tmpfiles "$1/usr/lib/tmpfiles.d/xenon.conf"
  install -D -m 644 packaging/xenon.logrotate "$1/etc/logrotate.d/xenon"
  completion bash bash-completion/completions/xenon
  completion zsh zsh/vendor-completions/_xenon
  completion fish fish/vendor_completions.d/xenon.fish
}

# completion SHELL FILE: FILE is relative to /usr/share.
completion() {
  file=${root:?}/usr/share/$2
  mkdir -p "$(dirname -- "$file")"
  "$runtime" run --quiet --no-config -A "$program" completion "$1" >"$file"
}
