---
- name: Set up xenon
  any_errors_fatal: true
  block:
    - name: Copy the package
      ansible.builtin.copy:
        src: "{{ xenon_package }}"
        dest: /var/cache/xenon.deb
        mode: "0644"
      when: xenon_package != ""

    # An upgrade restarts the agent.
    - name: Install the package
      ansible.builtin.apt:
        deb: /var/cache/xenon.deb
      throttle: 1
      when: xenon_package != "" and not ansible_check_mode

    - name: Join the cluster
      ansible.builtin.import_tasks: join.yml
      when: not ansible_check_mode
