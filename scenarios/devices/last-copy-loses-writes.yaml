# The last replica loses acknowledged but unflushed writes. h3 is off, so h2 has the only replica of `web`, whose guest
# runs on h1. h2 loses power repeatedly.
#
# Expected: each time the guest is killed before any further request completes, and the VM is restarted. The guest has
# seen the lost writes, and an acknowledged flush would claim that they are durable.
name: The last replica loses writes that were not flushed
seed: 5
duration: 100s
cluster: { hosts: 4 }
vms:
  - { name: web, on: h1, disks: [4MiB, 4MiB], storageHosts: [h2, h3, h4] }
steps:
  - { at: 5s, crash: h3 }
  - { at: 18500ms, crash: h2 }
  - { at: 19s, boot: h2 }
  - { at: 21500ms, crash: h2 }
  - { at: 22s, boot: h2 }
  - { at: 24500ms, crash: h2 }
  - { at: 25s, boot: h2 }
  - { at: 27500ms, crash: h2 }
  - { at: 28s, boot: h2 }
  - { at: 30500ms, crash: h2 }
  - { at: 31s, boot: h2 }
  - { at: 33500ms, crash: h2 }
  - { at: 34s, boot: h2 }
  - { at: 36500ms, crash: h2 }
  - { at: 37s, boot: h2 }
  - { at: 70s, boot: h3 }
expect:
  - { at: 30s, vm: web, state: writing }
  - { at: 45s, vm: web, state: writing }
  - { at: 95s, vm: web, state: writing }
