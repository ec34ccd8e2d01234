# A disk is replaced in a cluster without a spare host. There are three hosts, and each object needs three. The disk of
# h2 fails and is replaced by an empty one.
#
# Expected: h2 rejoins each object as a new voter with its new store, so `web` then survives the loss of h1.
name: A failed disk is replaced where no other host could take its place
duration: 100s
cluster: { hosts: 3 }
vms: [{ name: web, on: h1, disks: [4MiB], storageHosts: [h1, h2, h3] }]
steps:
  - { at: 10s, failDisk: h2 }
  - { at: 30s, repairDisk: h2 }
  - { at: 60s, crash: h1 }
expect:
  - { from: 0s, to: 60s, vm: web, never: paused }
  - { at: 59s, vm: web, state: writing, on: [h1] }
  - { at: 90s, vm: web, state: writing, on: [h2, h3] }
  - { vm: web, restartedWithin: 8s }
