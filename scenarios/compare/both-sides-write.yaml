# Both sides of a partition write about the same VM (patent, section 2, a file with one segment per master). `web` is
# restarted on one side, while on the other a user powers off its paused instance.
#
# Expected: Holdfast has one state, in the VM's object, and only the side that reaches it can change it. With a
# segmented file, the two masters' segments conflict when the partition heals.
name: Both sides of a partition write about the same VM
duration: 80s
cluster: { hosts: 5 }
vms: [{ name: web, count: 2, on: h2, storageHosts: [h3, h4, h5] }]
steps:
  - { at: 10s, partition: both, groups: [[h1, h2], [h3, h4, h5]] }
  - { at: 25s, powerOff: web-1, via: h2 }
  - { at: 40s, heal: all }
expect:
  - { at: 24s, vm: "web-*", state: writing, on: [h3, h4, h5] }
  - { at: 70s, vm: "web-*", state: writing, on: [h3, h4, h5] }
  - { at: 70s, protected: "*" }
  - { counter: restartAttemptsFailed, max: 0 }
