# A change of accessibility that only agents can see (patent, section 4.2, issue C). h5 and h6 die, so no host reaches
# `far`. h6 returns on the far side of a storage partition.
#
# Expected: the master sends its wait list to the agents, h4 or h6 reports that `far` is accessible, and the master
# starts it there.
name: Storage splits, HA does not; agents see what the master cannot
duration: 90s
cluster: { hosts: 6 }
vms: [{ name: far, on: h5, storageHosts: [h5, h6, h4] }]
steps:
  - { at: 10s, partition: storage, groups: [[h1, h2, h3], [h4, h5, h6]] }
  - { at: 20s, crash: h5 }
  - { at: 20s, crash: h6 }
  - { at: 45s, boot: h6 }
expect:
  - { at: 44s, vm: far, state: waiting, for: storage }
  - { at: 70s, vm: far, state: writing, on: [h4, h6] }
  - { at: 70s, protected: far }
  - { counter: restartAttempts, min: 1, max: 1 }
  - { counter: restartAttemptsFailed, max: 0 }
