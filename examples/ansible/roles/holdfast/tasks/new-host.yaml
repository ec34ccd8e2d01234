# Makes hosts of the machines that are in no cluster. If there is none yet, the first of the group creates it.
- name: Check that some host can admit this one
  ansible.builtin.assert:
    that: _holdfast_issuer != ''
    fail_msg: None of {{ _holdfast_members | join(', ') }} has the CA key, so no host can join.
    quiet: true

- name: Check that the first host can create the cluster
  ansible.builtin.assert:
    that:
      - _holdfast_founder in ansible_play_batch
      - inventory_hostname != _holdfast_founder or holdfast_options.kind | default('full') == 'full'
    fail_msg: "{{ _holdfast_founder }} is the first host of {{ holdfast_group }}, so it must be in the play, and no witness."
    quiet: true
  when: _holdfast_members == []

- name: Install
  ansible.builtin.import_tasks: install.yaml

- name: Create the cluster
  ansible.builtin.command: holdfast cluster init --name={{ holdfast_cluster_name | quote }} {{ _holdfast_flags }}
  when: inventory_hostname == _holdfast_founder

- name: Join the cluster
  when: inventory_hostname != _holdfast_founder and not ansible_check_mode
  block:
    - name: Create a token
      ansible.builtin.command: holdfast host token
      delegate_to: "{{ _holdfast_issuer }}"
      no_log: true
      changed_when: false
      failed_when: false
      register: _holdfast_token

    - name: Join with it
      ansible.builtin.command:
        cmd: holdfast host join --token-file - --kind={{ holdfast_options.kind | default('full') }} {{ _holdfast_flags }}
        stdin: "{{ _holdfast_token.stdout }}"
      throttle: 1
      no_log: true
      changed_when: _holdfast_join.rc == 0
      failed_when: false
      register: _holdfast_join
      when: _holdfast_token.rc == 0

    # no_log hides errors too. Their text has no token.
    - name: Say why the host has not joined
      ansible.builtin.fail:
        msg: "{{ _holdfast_join.stderr | default(_holdfast_issuer ~ ': ' ~ _holdfast_token.stderr) }}"
      when: _holdfast_join.rc | default(1) != 0

- name: Report the step that check mode has skipped
  ansible.builtin.debug:
    msg: Would {{ 'create' if inventory_hostname == _holdfast_founder else 'join' }} the cluster.
  changed_when: true
  when: ansible_check_mode

- name: Check the new daemon
  ansible.builtin.import_tasks: running.yaml
  when: not ansible_check_mode
