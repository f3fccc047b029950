# Both parts stand packed behind this script. Each is unpacked once into the cache, under the name of its
# SHA-256.
program_sum=@PROGRAM_SUM@ program_size=@PROGRAM_SIZE@
runtime_sum=@RUNTIME_SUM@ runtime_size=@RUNTIME_SIZE@
program=$cache/xenon-$program_sum/xenon.js
runtime=$cache/deno-$runtime_sum
stamp=$cache/verified-$program_sum-$runtime_sum

# unpack TARGET SUM MODE SKIP SIZE: SIZE bytes that stand SKIP bytes before the end of this file.
# Written beside the target and renamed, so that whoever starts at the same moment sees all or nothing.
unpack() {
  fresh=$(mktemp "$cache/.new.XXXXXX") || die "Cannot write into \"$cache\": set XENON_HOME"
  # Where SIGPIPE is ignored, as in services, tail complains that head has enough.
  tail -c "$(($4 + $5))" -- "$self" 2>/dev/null | head -c "$5" | gzip -dc >"$fresh" 2>/dev/null
  found=$(sha256sum <"$fresh" | cut -d ' ' -f 1)
  if [ "$found" != "$2" ]; then
    rm -f "$fresh"
    die "Cannot unpack \"$self\" into \"$cache\" as the file is damaged or the disk is full"
  fi
  chmod "$3" "$fresh" && mv -fT "$fresh" "$1" || die "Cannot write \"$1\""
}

# Owner, mode, size and change time of the unpacked files. Checksums would take too long for every start.
describe_files() {
  stat -c '%u %a %s %.9Z' -- "$runtime" "${program%/*}" "${program%/*}"/* 2>/dev/null
}

# Are the files as they were when they were last verified? A cache of root may be read by everyone.
is_intact() {
  [ -s "$stamp" ] && { [ -O "$stamp" ] || [ ! -O "$cache" ]; } || return 1
  recorded=
  while read -r line; do recorded="$recorded$line
"; done <"$stamp"
  [ "$recorded" = "$(describe_files)
" ]
}

# Other versions may share the runtime, so a good one is left as it is.
runtime_is_good() {
  [ "$(stat -c '%u %A' -- "$runtime" 2>/dev/null)" = "$user -rwxr-xr-x" ] &&
    [ "$(sha256sum <"$runtime")" = "$runtime_sum  -" ]
}

repair_cache() {
  umask 022
  [ -d "$cache" ] ||
    die "Cannot create \"$cache\": set XENON_HOME to a folder that may be written and executed"
  # Concurrent first starts take turns. The lock ends with this subshell.
  exec 9<"$cache"
  flock -w 120 9 2>/dev/null
  is_intact && return
  fresh=
  trap 'rm -f "$fresh"' EXIT
  trap 'exit 129' HUP
  trap 'exit 130' INT
  trap 'exit 143' TERM
  # A start that was killed while it unpacked leaves its files behind; nobody unpacks for an hour.
  find "$cache" -maxdepth 1 -name '.new.*' -mmin +60 -exec rm -rf {} + 2>/dev/null
  runtime_is_good || unpack "$runtime" "$runtime_sum" 755 0 "$runtime_size"
  "$runtime" --version >/dev/null 2>&1 ||
    die "Cannot execute \"$runtime\" (noexec mount, or another kind of CPU): set XENON_HOME"
  # A script that writes the files.
  pack=$cache/.new.$$.js
  unpack "$pack" "$program_sum" 644 "$runtime_size" "$program_size"
  fresh=$pack
  rm -rf -- "$stamp" "${program%/*}" "$cache/code-$user" "$cache/agent-$user"
  "$runtime" run --quiet --no-config --no-lock -A "$pack" "${program%/*}" ||
    die "Cannot write \"${program%/*}\""
  describe_files >"$pack" && mv -f "$pack" "$stamp" || die "Cannot write \"$stamp\""
}

is_intact || (repair_cache) || exit
