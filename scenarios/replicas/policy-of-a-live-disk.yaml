# A disk's policy changes while its guest writes. First the disk gets one more replica, and all objects of the VM two
# more voters, and they survive the extra failure. Then the number of stripes changes, and the host that fills the
# target layout dies halfway.
#
# Expected: the disk is reopened elsewhere with its old layout, and the restriping starts over. Throughout, the guest
# reads what was acknowledged.
name: A disk gets another policy while its guest writes, and hosts die meanwhile
cluster: { hosts: 5 }
vms:
  - { name: web, on: h1, disks: [16MiB], storageHosts: [h1, h2, h3] }
steps:
  - { at: 5s, setPolicy: web, policy: { failuresToTolerate: 2 } }
  - { at: 20s, crash: h1 }
  - { at: 20s, crash: h2 }
  - { at: 40s, boot: h1 }
  - { at: 40s, boot: h2 }
  - { at: 60s, slowDisk: h1, by: 150ms }
  - { at: 61s, setPolicy: web, policy: { failuresToTolerate: 1, stripes: 3 }, via: h5 }
  - { at: 64s, crash: h4 }
  - { at: 66s, slowDisk: h1, by: 0ms }
  - { at: 90s, boot: h4 }
expect:
  - { at: 19s, vm: web, state: writing, on: [h1] }
  - { at: 40s, vm: web, state: writing, on: [h3, h4, h5] }
  - { at: 60s, vm: web, state: writing }
  - { at: 120s, vm: web, state: writing }
  - { counter: restartAttemptsFailed, max: 0 }
