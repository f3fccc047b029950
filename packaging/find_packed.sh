# shellcheck shell=sh disable=SC2154 # A part of launch.sh, which sets the variables.
# The program and the runtime are appended to this script. Each is unpacked once into the cache, under a name
# that contains its SHA-256.
program_sum=@PROGRAM_SUM@ program_size=@PROGRAM_SIZE@
runtime_sum=@RUNTIME_SUM@ runtime_size=@RUNTIME_SIZE@ machine=@MACHINE@
program=$cache/xenon-$program_sum.js
runtime=$cache/deno-$runtime_sum
stamp=$cache/verified-$program_sum-$runtime_sum

# unpack TARGET SUM MODE SKIP SIZE: extracts the SIZE bytes that end SKIP bytes before the end of this file.
# Writes a temporary file and renames it, so that a concurrent start never sees a partial file.
unpack() {
  fresh=$(mktemp "$cache/.new.XXXXXX") || die "Cannot write to \"$cache\": set XENON_HOME to another directory"
  # If SIGPIPE is ignored, as in systemd services, tail reports an error when head exits.
  tail -c "$(($4 + $5))" -- "$self" 2>/dev/null | head -c "$5" | gzip -dc >"$fresh" 2>/dev/null
  found=$(sha256sum <"$fresh" | cut -d ' ' -f 1)
  if [ "$found" != "$2" ]; then
    rm -f "$fresh"
    die "Cannot unpack \"$self\" into \"$cache\": the file is damaged or the disk is full"
  fi
  chmod "$3" "$fresh" && mv -fT "$fresh" "$1" || die "Cannot write \"$1\""
}

# Owner, mode, size and change time of the unpacked files. Checksums would take too long for every start.
describe_files() {
  stat -c '%u %a %s %.9Z' -- "$runtime" "$program" 2>/dev/null
}

# True if the files are unchanged since they were last verified. Any user may use root's cache.
is_intact() {
  # The mount may have become noexec since then.
  [ -x "$runtime" ] || return 1
  [ -s "$stamp" ] && { [ -O "$stamp" ] || [ ! -O "$cache" ]; } || return 1
  recorded=
  while read -r line; do recorded="$recorded$line
"; done <"$stamp"
  [ "$recorded" = "$(describe_files)
" ]
}

# Other versions may share the runtime, so a valid one is not replaced.
runtime_is_good() {
  [ "$(stat -c '%u %A' -- "$runtime" 2>/dev/null)" = "$user -rwxr-xr-x" ] &&
    [ "$(sha256sum <"$runtime")" = "$runtime_sum  -" ]
}

repair_cache() {
  umask 022
  [ -d "$cache" ] ||
    die "Cannot create \"$cache\": set XENON_HOME to a writable directory that allows execution"
  # Concurrent first starts take turns. The lock ends with this subshell.
  exec 9<"$cache"
  flock -w 120 9 2>/dev/null
  is_intact && return
  fresh=
  trap 'rm -f "$fresh"' EXIT
  trap 'exit 129' HUP
  trap 'exit 130' INT
  trap 'exit 143' TERM
  # Remove what an interrupted start left behind. Unpacking never takes an hour.
  find "$cache" -maxdepth 1 -name '.new.*' -mmin +60 -exec rm -rf {} + 2>/dev/null
  runtime_is_good || unpack "$runtime" "$runtime_sum" 755 0 "$runtime_size"
  "$runtime" --version >/dev/null 2>&1 || {
    [ "$(uname -m)" != "$machine" ] ||
      die "Cannot execute \"$runtime\", which needs glibc and a mount without noexec:" \
        "set XENON_HOME to another directory"
    rm -f -- "$runtime"
    die "This file is for $machine, but this host is $(uname -m): use the file for that CPU"
  }
  rm -rf -- "$stamp" "$program"
  # A running agent of any version starts its workers by its link to the runtime; see launch.sh.
  find "$DENO_DIR" -mindepth 1 -maxdepth 1 ! -name 'deno-*' -exec rm -rf {} + 2>/dev/null
  unpack "$program" "$program_sum" 644 "$runtime_size" "$program_size"
  fresh=$cache/.new.$$
  describe_files >"$fresh" && mv -f "$fresh" "$stamp" || die "Cannot write \"$stamp\""
}

is_intact || (repair_cache) || exit
