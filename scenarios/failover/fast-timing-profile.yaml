# The `fast` timing profile is switched on in a running cluster, and the master's host dies. Later the profile is
# switched off while one host is cut off, so that the hosts disagree about it for a while.
#
# Expected: the VM of the dead host runs again within 2 s. Neither switch pauses a guest.
name: The fast timing profile
duration: 24s
cluster: { hosts: 4 }
vms:
  - { name: web, on: h1, storageHosts: [h1, h2, h3] }
  - { name: db, on: h2, storageHosts: [h2, h3, h4] }
steps:
  - { at: 2s, timing: fast }
  - { at: 8s, crash: h1 }
  - { at: 12s, boot: h1 }
  - { at: 17s, partition: both, groups: [[h1], [h2, h3, h4]] }
  - { at: 18s, timing: default, via: h2 }
  - { at: 20s, heal: all }
expect:
  - { vm: web, restartedWithin: 2s }
  - { from: 0s, to: 24s, vm: db, never: paused }
  - { at: 24s, vm: "*", state: writing }
