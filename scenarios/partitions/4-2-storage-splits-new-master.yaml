# A master elected during a storage partition cannot see the other side's VMs (patent, section 4.2, issue D). The master
# h1 dies with `near`. h4 is elected, because it reaches more storage hosts than h2 and h3.
#
# Expected: the new master has its agents read the metadata that they can reach, learns through h2 or h3 that `near` is
# protected, and restarts it there. `far` is not disturbed.
name: Storage splits, HA does not; a new master learns through its agents
duration: 60s
cluster: { hosts: 6 }
vms:
  - { name: near, on: h1, storageHosts: [h1, h2, h3] }
  - { name: far, on: h5, storageHosts: [h4, h5, h6] }
steps:
  - { at: 10s, partition: storage, groups: [[h1, h2, h3], [h4, h5, h6]] }
  - { at: 20s, crash: h1 }
expect:
  - { at: 29s, masters: [[h2, h3, h4, h5, h6]] }
  - { at: 45s, vm: near, state: writing, on: [h2, h3] }
  - { at: 45s, vm: far, state: writing, on: [h5] }
  - { at: 45s, protected: "*" }
  - { from: 0s, to: 60s, vm: far, never: paused }
  - { vm: near, restartedWithin: 8s }
  - { counter: restartAttemptsFailed, max: 0 }
