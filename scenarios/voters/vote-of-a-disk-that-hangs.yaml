# The main device of h3, a voter of `web`, hangs: requests neither complete nor fail.
#
# Expected: after five minutes plus `repairDelay` its vote and its replica have moved, so `web` survives the loss of
# another host.
name: A voter whose disk hangs is replaced
duration: 800s
cluster: { hosts: 5, options: { repairDelay: 20s } }
vms:
  - { name: web, on: h1, disks: [4MiB], storageHosts: [h1, h2, h3] }
steps:
  - { at: 10s, slowDisk: h3, by: 100000s }
  - { at: 700s, crash: h1 }
expect:
  - { at: 699s, vm: web, state: writing, on: [h1] }
  - { at: 790s, vm: web, state: writing }
  - { vm: web, restartedWithin: 8s }
