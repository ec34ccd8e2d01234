# h2 gets a new disk, which is full before its store can be created.
#
# Expected: h2 runs without a store, and its guest is restarted elsewhere. When space is freed, the daemon restarts
# itself without an operator, and VMs can be placed on its store.
name: A new disk that is full when the host starts
duration: 60s
cluster: { hosts: 4 }
vms:
  - { name: web, on: h1, disks: [1MiB], storageHosts: [h1, h3, h4] }
  - { name: other, on: h2, disks: [1MiB], storageHosts: [h4, h3, h1] }
steps:
  - { at: 5s, failDisk: h2 }
  - { at: 10s, repairDisk: h2 }
  - { at: 10s, fillDisk: h2 }
  - { at: 40s, freeDisk: h2 }
expect:
  - { from: 1s, to: 60s, vm: web, never: paused }
  - { at: 30s, vm: other, state: writing, on: [h1, h3, h4] }
  - { at: 55s, vm: other, state: writing }
