# The machines of the cluster. roles/holdfast/meta/argument_specs.yaml lists their options.
holdfast_hosts:
  hosts:
    h1: { ansible_host: 192.0.2.1 }
    h2: { ansible_host: 192.0.2.2 }
    h3: { ansible_host: 192.0.2.3 }
  vars:
    ansible_user: root
    holdfast_options:
      name: "{{ inventory_hostname }}"
      address: "{{ ansible_host }}"
