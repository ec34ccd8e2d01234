# Single data devices fail while their hosts stay up: one dies, one is unplugged and plugged back in, and one is
# replaced by an empty one.
#
# Expected: only the components on that device drop out of sync. `usual`, on the same hosts' main devices, keeps all its
# replicas. After 30 s the components of h2's device are rebuilt on another device of h2; h3's device returns
# earlier and is resynced. No VM is restarted or paused.
name: Losing one device loses only its components
duration: 150s
cluster:
  hosts:
    - { name: h1, devices: [{ name: nvme1, class: fast }] }
    - { name: h2, devices: [{ name: nvme1, class: fast }, { name: nvme2, class: fast }] }
    - { name: h3, devices: [{ name: nvme1, class: fast }] }
  options: { repairDelay: 30s }
vms:
  - {
      name: quick,
      on: h1,
      disks: [8MiB],
      storageHosts: [h2, h3, h1],
      policy: { deviceClass: fast },
    }
  - { name: usual, on: h1, disks: [8MiB], storageHosts: [h2, h3, h1] }
steps:
  - { at: 10s, failDisk: h2, device: nvme1 }
  - { at: 70s, pullDisk: h3, device: nvme1 }
  - { at: 80s, plugDisk: h3, device: nvme1 }
  - { at: 100s, repairDisk: h2, device: nvme1 }
expect:
  - { at: 30s, vm: "*", state: writing, on: [h1] }
  - { at: 140s, vm: "*", state: writing, on: [h1] }
  - { at: 140s, protected: "*" }
  - { from: 0s, to: 150s, vm: "*", never: paused }
  - { counter: restartAttempts, max: 0 }
  - { counter: elections, max: 0 }
