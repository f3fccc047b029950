---
# The .deb file on the control node. If empty, xenon must be installed already.
xenon_package: ""

# The inventory hosts of one cluster. A new cluster starts on the first, which must be the primary
# if the servers already replicate.
xenon_hosts: "{{ groups['xenon'] }}"

# The address at which the other hosts reach this one.
xenon_address: "{{ ansible_facts['default_ipv4']['address'] }}"

# Further arguments of "xenon init" and "xenon join". They must not contain secrets.
xenon_init_options: []
xenon_join_options: []
