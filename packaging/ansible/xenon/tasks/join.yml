---
- name: Look for a configuration
  ansible.builtin.stat:
    path: /etc/xenon/xenon.toml
    get_checksum: false
  register: xenon_config

# This prints nothing if no agent responds.
- name: Read the status
  ansible.builtin.command: xenon cluster status --output json --timeout 30
  when: xenon_config.stat.exists
  register: xenon_status
  changed_when: false
  failed_when: false

- name: Record the address and the membership
  ansible.builtin.set_fact:
    xenon_node:
      host: "{{ inventory_hostname }}"
      address: "{{ xenon_address }}"
      id: "{{ '[%s]' % xenon_address if ':' in xenon_address else xenon_address }}:8801"
      configured: "{{ xenon_config.stat.exists }}"
      member: "{{ (xenon_status.stdout | default('{}', true) | from_json).get('cluster') is string }}"

- name: Invite and join the hosts
  vars:
    xenon_nodes: >-
      {{ xenon_hosts | select('in', ansible_play_batch) | map('extract', hostvars, 'xenon_node') | list }}
    xenon_issuer: "{{ xenon_nodes | selectattr('member') | first | default(xenon_nodes[0]) }}"
    xenon_new_ids: "{{ xenon_nodes | rejectattr('member') | map(attribute='id') | join(',') }}"
  block:
    # A host outside the play may already have a cluster.
    - name: Refuse to start a cluster on only some of its hosts
      ansible.builtin.assert:
        that: xenon_issuer.member or xenon_nodes | length == xenon_hosts | length
        fail_msg: Run the play without "serial", on all of xenon_hosts or with a running member
        quiet: true

    - name: Refuse to start a second cluster
      ansible.builtin.assert:
        that: xenon_issuer.configured or xenon_nodes | selectattr('configured') | list == []
        fail_msg: >-
          Other hosts are configured, but report no cluster. Start their agents, or list the host
          that ran xenon init first
        quiet: true

    - name: Issue the tokens
      ansible.builtin.command:
        argv: "{{ (xenon_invite if xenon_node.member else xenon_init) + ['--output', 'json'] }}"
      vars:
        # The hosts copy their data one after the other, which can take hours.
        xenon_invite: [xenon, invite, "{{ xenon_new_ids }}", --for, 1d]
        xenon_init: >-
          {{ ['xenon', 'init', '--address', xenon_address, '--invite', xenon_new_ids] + xenon_init_options }}
      when: inventory_hostname == xenon_issuer.host and xenon_new_ids != ""
      register: xenon_invited
      changed_when: xenon_invited.rc == 0 and (xenon_invited.stdout | from_json).changed
      failed_when: false
      no_log: true

    # no_log also hides errors. xenon never prints a token to standard error.
    - name: Report why no token was issued
      ansible.builtin.fail:
        msg: "{{ xenon_invited.stderr or xenon_invited.msg }}"
      when: xenon_invited.rc | default(0) != 0

    - name: Run xenon join
      ansible.builtin.command:
        argv: "{{ ['xenon', 'join', '--output', 'json'] + xenon_join_options }}"
        stdin: >-
          {{ (hostvars[xenon_issuer.host].xenon_invited.stdout | default('{}') | from_json).get('tokens', [])
             | selectattr('node', '==', xenon_node.id) | map(attribute='token') | join }}
      when: xenon_node.member or inventory_hostname != xenon_issuer.host
      throttle: 1
      register: xenon_joined
      changed_when: xenon_joined.rc == 0 and (xenon_joined.stdout | from_json).changed
      failed_when: false
      no_log: true

    - name: Report why the host did not join
      ansible.builtin.fail:
        msg: "{{ xenon_joined.stderr or xenon_joined.msg }}"
      when: xenon_joined.rc | default(0) != 0

    - name: Wait for the primary
      ansible.builtin.command: xenon cluster status --wait-primary
      when: inventory_hostname == xenon_issuer.host
      register: xenon_waited
      changed_when: false
      # With 3, there is a primary, but a member did not respond.
      failed_when: xenon_waited.rc not in [0, 3]
