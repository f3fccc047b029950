#!/bin/sh
# Builds the Debian package, dist/xenon_VERSION_ARCHITECTURE.deb, with the program, runtime, systemd unit, man
# pages and completions. The build is reproducible for the same sources, runtime and commit time.
#
#     [CPU=amd64|arm64] packaging/deb.sh
set -eu

main() {
  cd "$(dirname -- "$0")/.."
  . packaging/parts.sh
  command -v dpkg-deb >/dev/null || { echo "deb: Cannot build without dpkg-deb: install dpkg" >&2; exit 1; }
  choose_cpu
  version=$(package_version)
  SOURCE_DATE_EPOCH=$(time_of_sources)
  export SOURCE_DATE_EPOCH
  mkdir -p dist
  make_scratch dist/.deb.XXXXXX
  umask 022

  root=$scratch/root
  lay_out_tree "$root" usr/lib/systemd/system
  debian_files "$root"
  package=dist/xenon_${version}_$cpu.deb
  dpkg-deb --root-owner-group -Zxz -z1 --build "$root" "$scratch/xenon.deb" >/dev/null
  mv -f "$scratch/xenon.deb" "$package"
  ln -sfn "${package#dist/}" "dist/xenon$suffix.deb"
  write_sums dist
  echo "build: $package, $(($(wc -c <"$package") / 1000000)) MB" >&2
}

# The files that only the Debian package has.
debian_files() {
  documents=$1/usr/share/doc/xenon
  install -D -m 644 packaging/debian/lintian-overrides "$1/usr/share/lintian/overrides/xenon"
  {
    cat packaging/debian/copyright
    sed -e 's/^$/./' -e 's/^/ /' "$documents/licences"
  } >"$documents/copyright"
  rm "$documents/licences"
  {
    printf 'xenon (%s) unstable; urgency=medium\n\n  * See CHANGELOG.md in this directory.\n\n' "$version"
    printf ' -- %s  %s\n' "$(sed -n 's/^Maintainer: //p' packaging/debian/control)" \
      "$(LC_ALL=C date -u -R -d "@$SOURCE_DATE_EPOCH")"
  } | gzip -9n >"$documents/changelog.gz"

  mkdir "$1/DEBIAN"
  for script in postinst prerm postrm; do
    install -m 755 "packaging/debian/$script" "$1/DEBIAN/$script"
  done
  echo /etc/logrotate.d/xenon >"$1/DEBIAN/conffiles"
  sed -e "s/@VERSION@/$version/" -e "s/@ARCHITECTURE@/$cpu/" \
    -e "s/@SIZE@/$(du -sk --apparent-size "$1" | cut -f 1)/" packaging/debian/control >"$1/DEBIAN/control"
  (cd "$1" && find . -type f ! -path './DEBIAN/*' -printf '%P\n' | LC_ALL=C sort | xargs md5sum) \
    >"$1/DEBIAN/md5sums"
  find "$1" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
}

main "$@"
