# After an upgrade the package only warns of this, and leaves the old daemon running.
- name: Check that the release accepts the configuration
  ansible.builtin.command: holdfast host run --check --config /var/lib/holdfast/config.yaml
  changed_when: false

- name: Run the daemon
  ansible.builtin.systemd:
    name: holdfast
    enabled: true
    state: started

- name: Wait until the host is connected
  ansible.builtin.command: holdfast cluster status -o json
  register: _holdfast_status
  vars:
    status: "{{ _holdfast_status.stdout | from_json }}"
    own: "{{ status.hosts | selectattr('name', 'eq', status.answeredBy) | first }}"
  until: _holdfast_status.stdout != '' and own.state in ['master', 'connectedToMaster']
  retries: 60
  delay: 2
  changed_when: false
  when: not ansible_check_mode
