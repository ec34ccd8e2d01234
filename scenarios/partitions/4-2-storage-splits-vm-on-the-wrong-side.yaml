# A running VM is cut off from its objects (patent, section 4.2). `lost` runs on h5, and all its objects are across a
# storage partition. h5 stays connected to the master.
#
# Expected: h5 cannot renew the lease, so the guest is paused. The master learns that, and restarts the VM on a host
# that reaches its objects. The old instance is killed when h5 reconnects.
name: Storage splits, HA does not; a VM is cut off from its objects
duration: 80s
cluster: { hosts: 6 }
vms: [{ name: lost, on: h5, storageHosts: [h1, h2, h3] }]
steps:
  - { at: 10s, partition: storage, groups: [[h1, h2, h3], [h4, h5, h6]] }
  - { at: 50s, heal: all }
expect:
  - { at: 30s, vm: lost, state: writing, on: [h1, h2, h3] }
  - { at: 30s, protected: lost }
  - { at: 70s, vm: lost, state: writing, on: [h1, h2, h3] }
  - { vm: lost, restartedWithin: 12s }
  - { counter: restartAttemptsFailed, max: 0 }
