# Log in with `holdfast login`, and run: ansible-playbook -i inventory.sh guests.yaml
- name: Define the VMs
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Apply the VM files
      ansible.builtin.command:
        cmd: holdfast apply -f vms -o json {{ '--dry-run' if ansible_check_mode else '' }}
        chdir: "{{ playbook_dir }}"
      check_mode: false
      register: applied
      changed_when: applied.stdout != '' and (applied.stdout | from_json).changed

    - name: Read the inventory again
      ansible.builtin.meta: refresh_inventory

- name: Set up the web servers
  hosts: tag_web
  gather_facts: false
  vars:
    ansible_user: debian
    ansible_ssh_extra_args: -o StrictHostKeyChecking=accept-new
  tasks:
    - name: Start the VM
      ansible.builtin.command: holdfast vm start {{ holdfast_id }}
      delegate_to: localhost
      when: holdfast_power == 'off'

    - name: Wait for SSH
      ansible.builtin.wait_for_connection:
        timeout: 900

    - name: Write the message of the day
      ansible.builtin.copy:
        dest: /etc/motd
        content: "{{ inventory_hostname }}: {{ holdfast_description }}\n"
        mode: "0644"
      become: true
      when: not (ansible_check_mode and holdfast_power == 'off')
