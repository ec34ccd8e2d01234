# A voter misses the release of a lock. `web` is powered off while h3 is isolated, so h2 releases the lock with only the
# voter h1. Then h1 is lost permanently. h3's older record is committed, so h3 has no pending change to finish.
#
# Expected: h3 learns of the release from the directory, and does not keep protecting h2's lock for as long as h2 is up.
name: A release that one voter missed, and the other voter is gone
duration: 60s
cluster: { hosts: 4 }
vms:
  - { name: web, on: h2, disks: [1MiB], storageHosts: [h2, h1, h3] }
steps:
  - { at: 5s, isolate: h3, network: storage }
  - { at: 10s, powerOff: web }
  - { at: 12s, crash: h1 }
  - { at: 13s, heal: storage }
  - { at: 25s, powerOn: web, via: h4 }
expect:
  - { at: 35s, vm: web, state: writing }
