# The HA network splits and the storage network does not (patent, section 4.1). Each side elects a master, and both see
# all storage.
#
# Expected: no guest is disturbed. Each master sees that the other side's VMs hold their locks, and waits without a
# start attempt or an alarm. Both sides can write metadata: `new-near` and `new-far` are powered on and become protected
# during the split.
name: The HA network splits, the storage network does not
duration: 80s
cluster: { hosts: 6 }
vms:
  - { name: near, on: h2, storageHosts: [h1, h2, h3] }
  - { name: far, on: h5, storageHosts: [h4, h5, h6] }
  - { name: mixed, on: h3, storageHosts: [h3, h4, h5] }
  - { name: new-near, storageHosts: [h4, h5, h6], powered: "off" }
  - { name: new-far, storageHosts: [h1, h2, h3], powered: "off" }
steps:
  - { at: 10s, partition: ha, groups: [[h1, h2, h3], [h4, h5, h6]] }
  - { at: 25s, powerOn: new-near, via: h2 }
  - { at: 25s, powerOn: new-far, via: h5 }
  - { at: 55s, heal: all }
expect:
  - { at: 20s, masters: [[h1, h2, h3], [h4, h5, h6]] }
  - { at: 50s, masters: [[h1, h2, h3], [h4, h5, h6]] }
  - { at: 50s, vm: near, state: writing, on: [h2] }
  - { at: 50s, vm: far, state: writing, on: [h5] }
  - { at: 50s, vm: mixed, state: writing, on: [h3] }
  - { at: 50s, vm: new-near, state: writing, on: [h1, h2, h3] }
  - { at: 50s, vm: new-far, state: writing, on: [h4, h5, h6] }
  - { at: 50s, protected: "*" }
  - { at: 75s, masters: [[h1, h2, h3, h4, h5, h6]] }
  - { at: 75s, vm: "*", state: writing }
  - { counter: restartAttempts, max: 0 }
  - { counter: pauses, max: 0 }
  - { counter: metadataSetsRefused, max: 0 }
