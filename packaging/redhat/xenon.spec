# Packages the tree that packaging/rpm.sh has prepared. Nothing is compiled here.
Name: xenon
Version: %{xenon_version}
Release: 1
Summary: High availability for MySQL with automatic failover
License: Apache-2.0
# The runtime needs only the C library, so dependencies are listed explicitly.
AutoReqProv: no
Requires: glibc >= 2.27, libgcc, iproute, /bin/sh
Recommends: iputils, nftables, logrotate, zstd, age

# Leave the runtime binary unmodified, and keep the build reproducible.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none
%global _buildhost localhost
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1
%global _binary_payload w9.gzdio

%description
xenon runs one agent beside each MySQL server of a cluster with GTID replication. If the primary
fails, the agents elect and promote a replica. Lossless semi-synchronous replication protects
acknowledged commits. No central service or external lock store is needed.

The package starts nothing. Configure the host with "xenon init", then run
"systemctl enable --now xenon".

%files -f %{xenon_files}

%post
# Does not start the agent.
if [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload || :
  # Takes over from the single file, also if its unit has been deleted by hand.
  unit=/etc/systemd/system/xenon.service
  if [ -f $unit ] || [ "$(readlink /etc/systemd/system/multi-user.target.wants/xenon.service)" = $unit ]; then
    /usr/bin/xenon __after-installation || :
  fi
  if getent passwd mysql >/dev/null; then systemd-tmpfiles --create xenon.conf || :; fi
fi

%preun
# Refuses the removal from a cluster member. Otherwise it stops the agent; MySQL keeps running.
if [ "$1" = 0 ]; then /usr/bin/xenon __before-removal || [ $? != 10 ] || exit 1; fi
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
  systemctl --no-reload disable --now xenon.service || :
fi

%postun
# After an upgrade, restart the agent. A primary stays writable.
if [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload || :
  if [ "$1" != 0 ]; then systemctl try-restart xenon.service || :; fi
fi
