# A restriping is aborted while the disk's record is unreachable. While the target layout's components are being
# created, h2, which should hold some of them, stalls. Then h1, which fills the layout, loses the storage network, so it
# aborts the layout but cannot record that. The VM is not protected, so the disk stays open on h1.
#
# Expected: once the record is reachable, the abort is recorded and a new target layout is started.
name: A restriping is aborted while its record is unreachable
duration: 90s
cluster: { hosts: 4 }
vms: [{ name: web, on: h1, disks: [16MiB], storageHosts: [h1, h2, h3], protected: false }]
steps:
  - { at: 10s, setPolicy: web, policy: { failuresToTolerate: 1, stripes: 2 } }
  - { at: 10600ms, freeze: h2, for: 10s }
  - { at: 11900ms, isolate: h1, network: storage }
  - { at: 30s, heal: all }
expect:
  - { at: 60s, vm: web, state: writing, on: [h1] }
  - { counter: restartAttempts, max: 0 }
