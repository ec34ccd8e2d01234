# The storage network splits and the HA network does not (patent, section 4.2). The one master, h1, reaches the objects
# of `near` and `mixed`, but not those of `far`.
#
# Expected: failover on the master's side works as usual: `near` is restarted after its host dies. `far` keeps running
# on its side and stays protected.
name: Storage splits, HA does not; the master's side
duration: 80s
cluster: { hosts: 6 }
vms:
  - { name: near, count: 2, on: h2, storageHosts: [h1, h2, h3] }
  - { name: far, on: h5, storageHosts: [h4, h5, h6] }
steps:
  - { at: 10s, partition: storage, groups: [[h1, h2, h3], [h4, h5, h6]] }
  - { at: 30s, crash: h2 }
  - { at: 55s, heal: all }
expect:
  - { at: 29s, masters: [[h1, h2, h3, h4, h5, h6]] }
  - { at: 29s, protected: "*" }
  - { at: 50s, vm: "near-*", state: writing, on: [h1, h3] }
  - { at: 50s, protected: "*" }
  - { from: 0s, to: 80s, vm: far, never: paused }
  - { at: 70s, vm: far, state: writing, on: [h5] }
  - { vm: "near-*", restartedWithin: 8s }
  - { counter: elections, max: 0 }
  - { counter: restartAttemptsFailed, max: 0 }
