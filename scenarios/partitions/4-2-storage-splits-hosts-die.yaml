# The master restarts a VM that its own host cannot reach (patent, section 4.2, issue B). The storage network splits, a
# host dies on each side, and the master is on the wrong side for `far`.
#
# Expected: the master asks its agents which of them can reach `far`, and starts it on h4 or h6.
name: Storage splits, HA does not; a host on each side dies
duration: 80s
cluster: { hosts: 6, networks: separate }
vms:
  - { name: near, count: 3, on: h2, storageHosts: [h1, h2, h3] }
  - { name: far, count: 3, on: h5, storageHosts: [h4, h5, h6] }
steps:
  - { at: 20s, partition: storage, groups: [[h1, h2, h3], [h4, h5, h6]] }
  - { at: 40s, crash: h2 }
  - { at: 41s, crash: h5 }
expect:
  - { at: 30s, masters: [[h1, h2, h3, h4, h5, h6]] }
  - { at: 60s, vm: "near-*", state: writing, on: [h1, h3] }
  - { at: 60s, vm: "far-*", state: writing, on: [h4, h6] }
  - { at: 60s, protected: "*" }
  - { vm: "*", restartedWithin: 8s }
  - { counter: restartAttemptsFailed, max: 0 }
