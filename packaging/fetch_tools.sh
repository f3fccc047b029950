#!/bin/sh
# Provides the programs that the tests need, from this machine's apt sources.
#
#     packaging/fetch_tools.sh [PROGRAM...]
#
# Named programs are unpacked into .cache/tools in this repository, whose bin directory the Makefile adds to PATH.
# Without names it provides all programs. As root it then announces and installs the missing packages, without
# starting or enabling services; for other users it unpacks those that work unpacked.
# An unavailable program is not an error here: the tests that need it are skipped and listed.
set -eu

tools=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd)/.cache/tools
PATH=$PATH:/usr/sbin:/sbin:$tools/bin
export DEBIAN_FRONTEND=noninteractive

# Columns: the program, whether it works unpacked, and candidate packages (the first available one is used).
programs='
age        unpack  age
zstd       unpack  zstd
arping     unpack  iputils-arping
ip         unpack  iproute2
ss         unpack  iproute2
nft        unpack  nftables
ping       unpack  iputils-ping
ndisc6     unpack  ndisc6
ndptool    unpack  libndp-tools
ps         unpack  procps
sysctl     unpack  procps
mkfs.ext4  unpack  e2fsprogs
mount      unpack  mount
umount     unpack  mount
haproxy    unpack  haproxy
prometheus unpack  prometheus
promtool   unpack  promtool prometheus
script     unpack  bsdutils
chromium   install chromium
knotd      unpack  knot
nsupdate   unpack  bind9-dnsutils
dig        unpack  bind9-dnsutils
shellcheck unpack  shellcheck
socat      unpack  socat
ansible    install ansible-core
curl       install curl
faketime   install faketime
fish       install fish
gdb        install gdb-minimal gdb
logrotate  install logrotate
mbstream   install mariadb-backup
mmdebstrap install mmdebstrap
pkcheck    install polkitd policykit-1
rpmbuild   install rpm
ssh        install openssh-client
sshd       install openssh-server
sudo       install sudo
sysbench   install sysbench
systemctl  install systemd
tcpdump    install tcpdump
zsh        install zsh
'

# The drivers for the manual's client recipes and for make bench-pools, the emulators and MediaWiki.
# They are installed only for make test-all, which sets THOROUGH.
drivers='golang-go golang-github-go-sql-driver-mysql-dev php-cli php-mysql
python3-sqlalchemy python3-pymysql python3-cryptography qemu-user libc6-arm64-cross libgcc-s1-arm64-cross
qemu-system-x86 default-jdk-headless libhikaricp-java libmariadb-java
python3-django ruby-mysql2 ruby-activerecord mediawiki'

main() {
  wanted=$*
  if [ -z "$wanted" ] && [ "$(id -u)" = 0 ]; then way=install; else way=unpack; fi
  [ -n "$wanted" ] || [ "${THOROUGH:-}" != 1 ] || fetch_connector_python
  missing=$(list_missing)
  [ -n "$missing" ] || return 0
  command -v apt-get >/dev/null || give_up "there is no apt-get"
  mkdir -p "$tools"
  exec 9>"$tools/lock"
  flock 9
  : >"$tools/apt.log"
  [ "$way" = install ] || prepare_private_apt
  say "reading the package index"
  # Continue if one source is unreachable.
  run_apt apt-get update >>"$tools/apt.log" 2>&1 || true
  packages=$(printf '%s\n' "$missing" | while read -r _ _ names; do first_known "$names"; done | sort -u | xargs)
  [ -n "$packages" ] || give_up "apt knows none of the packages (log: $tools/apt.log)"
  "${way}_packages"
}

say() { printf 'fetch_tools: %s\n' "$*" >&2; }

give_up() {
  say "Cannot install $(list_missing | cut -d ' ' -f 1 | xargs): $1. The tests that need them will be skipped."
  exit 0
}

# Debian lacks this driver, so it comes from conda-forge, with its own Python.
fetch_connector_python() (
  directory=${tools%/tools}/connector-python
  command -v micromamba >/dev/null || return 0
  mkdir -p "$tools"
  exec 9>"$directory.lock"
  flock 9
  [ ! -x "$directory/bin/python" ] || return 0
  say "unpacking Connector/Python into $directory"
  if ! micromamba create --yes --quiet --root-prefix "$directory.packages" --prefix "$directory" \
    --override-channels --channel conda-forge mysql-connector-python=9.6 >"$directory.log" 2>&1 </dev/null; then
    rm -rf "$directory"
    say "Cannot download Connector/Python (log: $directory.log). The tests that need it will be skipped."
  fi
  rm -rf "$directory.packages"
)

# The rows of the programs that are missing and that this user can install.
list_missing() {
  printf '%s' "$programs" | while read -r program how names; do
    case " ${wanted:-$program} " in *" $program "*) ;; *) continue ;; esac
    if [ "$how" = unpack ] || [ "$how" = "$way" ]; then
      command -v "$program" >/dev/null || echo "$program $how $names"
    fi
  done
  [ "$way" = install ] && [ "${THOROUGH:-}" = 1 ] || return 0
  for driver in $drivers; do
    dpkg-query --status "$driver" 2>/dev/null | grep -q ' ok installed$' || echo "$driver install $driver"
  done
}

first_known() {
  for name in $1; do
    if run_apt apt-cache show "$name" 2>/dev/null | grep -q '^Filename: '; then
      echo "$name"
      return
    fi
  done
}

# Keeps apt's index, downloads and logs in the cache. It still reads the system's package status, but does not
# run the system's hooks, which write to /var.
prepare_private_apt() {
  mkdir -p "$tools/apt/lists/partial" "$tools/apt/archives/partial"
  cat >"$tools/apt/apt.conf" <<CONFIG
#clear APT::Update;
#clear APT::Install;
#clear AptCli::Hooks;
Dir::State::lists "$tools/apt/lists";
Dir::State::extended_states "$tools/apt/extended_states";
Dir::Cache "$tools/apt";
Dir::Log "$tools/apt";
Debug::NoLocking "true";
Acquire::Languages "none";
APT::Sandbox::User "$(id -un)";
CONFIG
}

run_apt() {
  [ "$way" = install ] || set -- "$@" --config-file "$tools/apt/apt.conf"
  "$@" </dev/null
}

get_packages() {
  # shellcheck disable=SC2086 # The list of packages is meant to be split.
  run_apt apt-get install --yes --no-install-recommends --no-remove "$@" $packages >>"$tools/apt.log" 2>&1 ||
    give_up "apt-get failed: $(tail -n 1 "$tools/apt.log") (log: $tools/apt.log)"
}

# The tests start their own sshd, HAProxy, Knot DNS and Prometheus, so the packaged services must not start.
install_packages() {
  say "installing as root, with apt-get: $packages"
  policy=/usr/sbin/policy-rc.d
  [ ! -e "$policy" ] || policy=
  trap finish_installation EXIT
  trap 'exit 130' HUP INT TERM
  if [ -n "$policy" ]; then
    printf '#!/bin/sh\nexit 101\n' >"$policy"
    chmod 755 "$policy"
  fi
  get_packages --no-upgrade
}

finish_installation() {
  [ -z "$policy" ] || rm -f "$policy"
  for package in $packages; do
    case $package in
    openssh-server) unit=ssh ;;
    mediawiki) unit="apache2 mediawiki-jobrunner" ;;
    haproxy | knot | prometheus) unit=$package ;;
    *) continue ;;
    esac
    # shellcheck disable=SC2086 # The list of units is meant to be split.
    systemctl disable $unit >>"$tools/apt.log" 2>&1 || true
  done
}

unpack_packages() {
  say "unpacking into $tools: $packages"
  get_packages --download-only
  mkdir -p "$tools/prefix" "$tools/bin"
  for package in "$tools"/apt/archives/*.deb; do
    [ ! -f "$package" ] || dpkg-deb --extract "$package" "$tools/prefix"
  done
  libraries=$(find "$tools/prefix" -name '*.so.*' -printf '%h\n' | sort -u | paste -s -d :)
  for program in $(printf '%s\n' "$missing" | cut -d ' ' -f 1); do
    for directory in usr/bin usr/sbin bin sbin; do
      path=$tools/prefix/$directory/$program
      [ -x "$path" ] || continue
      printf '#!/bin/sh\nLD_LIBRARY_PATH="%s" exec "%s" "$@"\n' "$libraries" "$path" >"$tools/bin/$program"
      chmod 755 "$tools/bin/$program"
      break
    done
  done
  rm -rf "$tools/apt"
}

main "$@"
