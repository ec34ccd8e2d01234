# A guest with disks on shared storage hangs. Its I/O bypasses the daemon, so only the hypervisor can tell whether it
# still makes requests.
#
# Expected: as with disk objects, the guest is killed and restarted on the same host.
name: A guest on shared storage hangs
duration: 80s
cluster: { hosts: 3 }
vms:
  - { name: plain, on: h2, storage: shared }
  - { name: other, on: h2, storage: shared }
steps:
  - { at: 10s, hangGuest: plain }
expect:
  - { at: 70s, vm: plain, state: writing, on: [h2] }
  - { from: 0s, to: 80s, vm: other, never: "off" }
  - { vm: plain, restartedWithin: 60s }
  - { counter: restartAttempts, min: 1, max: 1 }
