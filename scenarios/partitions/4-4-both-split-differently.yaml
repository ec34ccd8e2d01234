# The networks split differently, and only one master can reach a VM (patent, section 4.4). Storage splits into h1 h2 h3
# and h4 h5 h6; HA into h1 h2 h3 h4 and h5 h6. h4 dies with `far`. Its master h1 knows that `far` is protected but
# cannot reach it; the other master, h5, can.
#
# Expected: h1 keeps `far` on its wait list for storage. h5 finds the lock free and restarts it.
name: Both networks split differently; the other master can
duration: 80s
cluster: { hosts: 6 }
vms:
  - { name: far, count: 2, on: h4, storageHosts: [h4, h5, h6] }
  - { name: near, on: h2, storageHosts: [h1, h2, h3] }
steps:
  - { at: 10s, partition: storage, groups: [[h1, h2, h3], [h4, h5, h6]] }
  - { at: 10s, partition: ha, groups: [[h1, h2, h3, h4], [h5, h6]] }
  - { at: 30s, crash: h4 }
  - { at: 60s, heal: all }
expect:
  - { at: 29s, masters: [[h1, h2, h3, h4], [h5, h6]] }
  - { at: 29s, vm: "far-*", state: writing, on: [h4] }
  - { at: 29s, protected: "*" }
  - { at: 50s, vm: "far-*", state: writing, on: [h5, h6] }
  - { at: 50s, protected: "*" }
  - { from: 0s, to: 80s, vm: near, never: paused }
  - { at: 75s, masters: [[h1, h2, h3, h5, h6]] }
  - { at: 75s, vm: "*", state: writing }
  - { vm: "far-*", restartedWithin: 8s }
  - { counter: restartAttemptsFailed, max: 0 }
