# An agent writes protection state for a master that cannot reach the VM (patent, section 4.2, issue A). A user powers
# on `late` on the far side of a storage partition.
#
# Expected: the master's own metadata write fails, and an agent makes it instead. `late` becomes protected during the
# split. After the user powers it off, it is not restarted.
name: Storage splits, HA does not; a metadata write on the far side
duration: 80s
cluster: { hosts: 6 }
vms:
  - { name: late, storageHosts: [h4, h5, h6], powered: "off" }
  - { name: brief, storageHosts: [h4, h5, h6], powered: "off" }
steps:
  - { at: 10s, partition: storage, groups: [[h1, h2, h3], [h4, h5, h6]] }
  - { at: 20s, powerOn: late, via: h5 }
  - { at: 20s, powerOn: brief, via: h5 }
  - { at: 35s, powerOff: brief, via: h5 }
  - { at: 60s, heal: all }
expect:
  - { at: 34s, vm: "*", state: writing, on: [h4, h5, h6] }
  - { at: 34s, protected: "*" }
  - { at: 55s, protected: late }
  - { from: 50s, to: 80s, vm: brief, never: running }
  - { at: 75s, vm: brief, state: "off" }
  - { at: 75s, vm: late, state: writing, on: [h4, h5, h6] }
  - { counter: restartAttempts, max: 0 }
  - { counter: pauses, max: 0 }
