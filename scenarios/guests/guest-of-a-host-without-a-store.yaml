# A daemon starts without a store and finds running guests. h2 gets a new disk, which is full, so it cannot open their
# disks.
#
# Expected: `moves` is restarted on a host that can use its objects. `stays` may run only on h2, so it stays paused
# until there is space for a store, then resumes. `shared` does not need the store and keeps running.
name: Guests of a host that starts without a store
duration: 80s
cluster: { hosts: 4 }
vms:
  - { name: moves, on: h2, disks: [1MiB], storageHosts: [h1, h3, h4] }
  - {
      name: stays,
      on: h2,
      disks: [1MiB],
      storageHosts: [h3, h4, h1],
      affinity: { hosts: [h2], required: true },
    }
  - { name: shared, on: h2, storage: shared }
steps:
  - { at: 5s, failDisk: h2 }
  - { at: 10s, repairDisk: h2 }
  - { at: 10s, fillDisk: h2 }
  - { at: 45s, freeDisk: h2 }
expect:
  - { from: 20s, to: 80s, vm: shared, never: paused }
  - { at: 35s, vm: moves, state: writing, on: [h1, h3, h4] }
  - { at: 35s, vm: stays, state: waiting }
  - { at: 70s, vm: stays, state: writing, on: [h2] }
  - { vm: moves, restartedWithin: 12s }
  - { at: 70s, protected: "*" }
  - { counter: restartAttempts, min: 1, max: 1 }
  - { counter: restartAttemptsFailed, max: 0 }
