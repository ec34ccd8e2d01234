# The main device of h3, a voter of `web`, fails all writes while its daemon keeps running.
#
# Expected: after `repairDelay` its vote and its replica have moved, so `web` survives the loss of another host.
name: A voter whose disk takes nothing any more is replaced
duration: 200s
cluster: { hosts: 5, options: { repairDelay: 20s } }
vms:
  - { name: web, on: h1, disks: [4MiB], storageHosts: [h1, h2, h3] }
steps:
  - { at: 10s, failDisk: h3 }
  - { at: 120s, crash: h1 }
expect:
  - { at: 119s, vm: web, state: writing, on: [h1] }
  - { at: 190s, vm: web, state: writing }
  - { vm: web, restartedWithin: 8s }
