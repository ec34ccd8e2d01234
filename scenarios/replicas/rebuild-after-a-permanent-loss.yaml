# Rebuild after the permanent loss of a host. After `repairDelay`, h3 is replaced both as a voter of `web` and as the
# holder of a replica.
#
# Expected: `web` then survives the loss of h2, which would otherwise have cost it its quorum and its data. When h3
# finally returns, it learns that it is no longer part of the VM's objects.
name: A host that does not come back is replaced
duration: 180s
cluster: { hosts: 6, options: { repairDelay: 20s } }
vms:
  - { name: web, on: h2, disks: [4MiB], storageHosts: [h2, h3, h4] }
steps:
  - { at: 10s, crash: h3 }
  - { at: 60s, crash: h2 }
  - { at: 120s, boot: h3 }
  - { at: 130s, crash: h4 }
expect:
  - { at: 58s, vm: web, state: writing, on: [h2] }
  - { from: 1s, to: 58s, vm: web, never: paused }
  - { at: 80s, vm: web, state: writing }
  - { at: 170s, vm: web, state: writing }
  - { vm: web, restartedWithin: 8s }
