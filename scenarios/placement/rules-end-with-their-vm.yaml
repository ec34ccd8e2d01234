# The required affinity of retired binds its whole group, but only while it exists.
name: The rule of a VM ends when the VM is removed
duration: 21s
cluster: { hosts: 3 }
vms:
  - { name: wiki, on: h2, together: docs }
  - { name: retired, powered: "off", together: docs, affinity: { hosts: [h2], required: true } }
steps:
  - { at: 1s, removeVm: retired }
  - { at: 4s, migrate: wiki, to: h3 }
expect:
  - { at: 20s, vm: wiki, state: writing, on: [h3] }
