# The host that exports a disk fails. A user serves the disk of a powered-off VM and writes to it. The serving host
# loses power; later a second serving host is isolated.
#
# Expected: the VM cannot start while its disk is served, but can soon after that host has died, with all flushed data.
# A client on the isolated host gets no more replies, before or after the VM's guest has written.
name: The host that serves a disk dies, and another one is cut off
duration: 90s
cluster: { hosts: 4 }
vms:
  - { name: db, on: h1, storageHosts: [h1, h2, h3] }
steps:
  - { at: 1s, powerOff: db }
  - { at: 3s, serveDisk: db, for: 60s, via: h4 }
  - { at: 8s, powerOn: db, via: h1 }
  - { at: 10s, crash: h4 }
  - { at: 20s, powerOn: db, via: h1 }
  - { at: 25s, boot: h4 }
  - { at: 35s, powerOff: db, via: h1 }
  - { at: 38s, serveDisk: db, for: 60s, via: h4 }
  - { at: 45s, isolate: h4, network: both }
  - { at: 55s, powerOn: db, via: h1 }
  - { at: 70s, heal: all }
expect:
  - { at: 9s, vm: db, state: off }
  - { at: 24s, vm: db, state: writing }
  - { at: 44s, vm: db, state: off }
  - { at: 69s, vm: db, state: writing }
  - { at: 90s, vm: db, state: writing }
