# Copy the Debian package to holdfast.deb, and run: ansible-playbook -i hosts.yaml cluster.yaml
- name: Form the cluster
  hosts: holdfast_hosts
  become: true
  gather_facts: false
  roles:
    - role: holdfast
      holdfast_package: holdfast.deb
