# Upgrades the cluster's members one at a time, and then adds the other machines. The tasks rely on Ansible's default
# strategy, `linear`.
- name: Set up Holdfast
  # Keeps the commands on this host, also if root is logged in to a cluster.
  environment:
    HOLDFAST_CONTEXT: /var/lib/holdfast/context.yaml
  any_errors_fatal: true
  block:
    - name: Find the cluster
      ansible.builtin.import_tasks: survey.yaml

    - name: Copy the package
      ansible.builtin.copy:
        src: "{{ holdfast_package }}"
        dest: /var/cache/holdfast.deb
        mode: "0644"
      register: _holdfast_copy

    - name: Compare it with the installed one
      ansible.builtin.shell: |
        test "$(dpkg-deb --field /var/cache/holdfast.deb Version) installed" = \
          "$(dpkg-query --show --showformat='${Version} ${db:Status-Status}' holdfast)" || echo outdated
      check_mode: false
      changed_when: false
      register: _holdfast_version

    # First, so that an upgrade that has failed on one host does not go on with the next.
    - name: Check the members that are up to date
      ansible.builtin.import_tasks: running.yaml
      when: inventory_hostname in _holdfast_members and not _holdfast_is_outdated

    # Each value of the loop makes an inclusion of its own, and Ansible runs these one after the other.
    - name: Upgrade the other members in turn
      ansible.builtin.include_tasks: upgrade.yaml
      loop: "{{ [inventory_hostname] }}"
      loop_control: { loop_var: _holdfast_turn }
      when: inventory_hostname in _holdfast_members and _holdfast_is_outdated

    - name: Add the other machines
      ansible.builtin.import_tasks: new-host.yaml
      when: inventory_hostname not in _holdfast_members
