# The networks split differently, and only agents can reach a VM (patent, section 4.4). Storage splits into h1 h2 h3 and
# h4 h5 h6; HA into h1 h4 and h2 h3 h5 h6, with the masters h1 and h2. h5 dies with `far`. Neither master's host reaches
# `far`, but each has an agent that does: h4 and h6.
#
# Expected: both masters keep asking their agents until they find one that reaches `far`. One start wins.
name: Both networks split differently; only agents can
duration: 80s
cluster: { hosts: 6 }
vms: [{ name: far, count: 2, on: h5, storageHosts: [h4, h5, h6] }]
steps:
  - { at: 10s, partition: storage, groups: [[h1, h2, h3], [h4, h5, h6]] }
  - { at: 10s, partition: ha, groups: [[h1, h4], [h2, h3, h5, h6]] }
  - { at: 30s, crash: h5 }
expect:
  - { at: 29s, masters: [[h1, h4], [h2, h3, h5, h6]] }
  - { at: 29s, protected: "*" }
  - { at: 55s, vm: "far-*", state: writing, on: [h4, h6] }
  - { at: 55s, protected: "*" }
  - { vm: "far-*", restartedWithin: 10s }
