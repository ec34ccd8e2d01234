# Hosts have fully qualified names, and VMs have capitals, dots and underscores in theirs.
#
# Expected: the VMs fail over like any others, in their order.
name: Names with capitals, dots and underscores
duration: 12s
cluster: { hosts: [pve1.example.com, pve2.example.com, PVE_3] }
vms:
  - { name: DB_01, on: PVE_3, disks: [1MiB] }
  - { name: web.example.com, on: PVE_3, disks: [1MiB], after: [DB_01] }
steps:
  - { at: 2s, crash: PVE_3 }
expect:
  - { at: 11s, vm: "DB_*", state: writing, on: [pve1.example.com, pve2.example.com] }
  - { at: 11s, vm: web.example.com, state: writing, on: [pve1.example.com, pve2.example.com] }
