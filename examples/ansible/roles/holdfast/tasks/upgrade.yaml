# Runs for one member at a time, because the package restarts the daemon. A failure ends the play for all.
- name: Keep the data accessible
  when: holdfast_ok_to_stop | bool and not ansible_check_mode
  block:
    - name: Read the host's name
      ansible.builtin.command: sed -n 's/^name:\s*//p' /var/lib/holdfast/config.yaml
      changed_when: false
      register: _holdfast_name

    - name: Wait until the host may stop
      ansible.builtin.command: >-
        holdfast host ok-to-stop {{ _holdfast_name.stdout }} --wait {{ holdfast_ok_to_stop_wait | quote }}
      delegate_to: "{{ _holdfast_upgraded | first | default(inventory_hostname) }}"
      changed_when: false

- name: Install
  ansible.builtin.import_tasks: install.yaml

- name: Check the new daemon
  ansible.builtin.import_tasks: running.yaml
  when: not ansible_check_mode
