#!/bin/sh
# Builds the RPM package, dist/xenon-VERSION-1.ARCHITECTURE.rpm, with the same files as the Debian package.
# The build is reproducible for the same sources, runtime and commit time.
#
#     [CPU=amd64|arm64] packaging/rpm.sh
set -eu

main() {
  cd "$(dirname -- "$0")/.."
  . packaging/parts.sh
  command -v rpmbuild >/dev/null || { echo "rpm: Cannot build without rpmbuild: install rpm" >&2; exit 1; }
  choose_cpu
  version=$(package_version)
  SOURCE_DATE_EPOCH=$(time_of_sources)
  export SOURCE_DATE_EPOCH
  mkdir -p dist
  make_scratch "$PWD/dist/.rpm.XXXXXX"
  umask 022

  root=$scratch/root
  lay_out_tree "$root" usr/lib/systemd/system
  mv "$root/usr/share/zsh/vendor-completions" "$root/usr/share/zsh/site-functions"
  list_files "$root" >"$scratch/files"
  find "$root" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
  rpmbuild -bb --quiet --buildroot "$root" --define "_topdir $scratch" --define "_rpmdir $scratch" \
    --define "_rpmfilename xenon.rpm" --define "xenon_version $version" --target "$machine-linux" \
    --define "xenon_files $scratch/files" packaging/redhat/xenon.spec >&2
  package=dist/xenon-$version-1.$machine.rpm
  mv -f "$scratch/xenon.rpm" "$package"
  ln -sfn "${package#dist/}" "dist/xenon$suffix.rpm"
  write_sums dist
  echo "build: $package, $(($(wc -c <"$package") / 1000000)) MB" >&2
}

# Prints the %files list. xenon's own directories are listed so that they are removed with the package.
list_files() {
  echo "%defattr(-,root,root)"
  echo "%dir /usr/lib/xenon"
  echo "%dir /usr/lib/xenon/publish"
  echo "%dir /usr/share/doc/xenon"
  echo "%dir /usr/share/doc/xenon/examples"
  find "$1" ! -type d -printf '/%P\n' | LC_ALL=C sort | sed \
    -e 's#^/etc/#%config(noreplace) &#' -e 's#^/usr/share/doc/#%doc &#'
}

main "$@"
