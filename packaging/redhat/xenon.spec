# Packs a tree that packaging/rpm.sh has laid out; nothing is compiled here.
Name: xenon
Version: %{xenon_version}
Release: 1
Summary: High availability for MySQL: one agent beside each server
License: Apache-2.0
# The runtime needs only the C library, and finds no others by itself.
AutoReqProv: no
Requires: glibc >= 2.27, libgcc, iproute, /bin/sh
Recommends: iputils, nftables, logrotate

# Nothing may change the runtime's file, and the same sources give the same bytes.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none
%global _buildhost localhost
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1
%global _binary_payload w9.gzdio

%description
When the leader of a MySQL cluster with GTID replication dies, the agents of the other hosts elect the
next one and open it for writes, and no write that a client was told "committed" is lost. There is no
central service and no external lock store.

The package starts nothing: "xenon init" writes the configuration of a host, and
"systemctl enable --now xenon" starts its agent.

%files -f %{xenon_files}

%post
# Starts no agent that did not run before.
if [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload || :
  if getent passwd mysql >/dev/null; then systemd-tmpfiles --create xenon.conf || :; fi
fi

%preun
# The last one ends its agent, which hands over first. MySQL goes on.
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
  systemctl --no-reload disable --now xenon.service || :
fi

%postun
# After an upgrade the new program runs; a leader hands over first.
if [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload || :
  if [ "$1" != 0 ]; then systemctl try-restart xenon.service || :; fi
fi
