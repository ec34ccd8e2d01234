# Both networks split along the same line (patent, section 4.3). Each side has its own master, and each VM is accessible
# to one of them. Then a host dies on each side.
#
# Expected: each master restarts what its side can reach. `moved` runs on the far side but is stored on the near one: it
# is paused there, started here, and never runs twice.
name: Both networks split alike
duration: 110s
cluster: { hosts: 6 }
vms:
  - { name: near, on: h2, storageHosts: [h1, h2, h3] }
  - { name: far, on: h5, storageHosts: [h4, h5, h6] }
  - { name: moved, on: h6, storageHosts: [h1, h2, h3] }
steps:
  - { at: 10s, partition: both, groups: [[h1, h2, h3], [h4, h5, h6]] }
  - { at: 40s, crash: h2 }
  - { at: 40s, crash: h5 }
  - { at: 70s, heal: all }
expect:
  - { at: 30s, masters: [[h1, h2, h3], [h4, h5, h6]] }
  - { at: 30s, vm: near, state: writing, on: [h2] }
  - { at: 30s, vm: far, state: writing, on: [h5] }
  - { at: 30s, vm: moved, state: writing, on: [h1, h3] }
  - { at: 30s, protected: "*" }
  - { at: 60s, vm: near, state: writing, on: [h1, h3] }
  - { at: 60s, vm: far, state: writing, on: [h4, h6] }
  - { at: 60s, protected: "*" }
  - { at: 100s, masters: [[h1, h3, h4, h6]] }
  - { at: 100s, vm: "*", state: writing }
  - { vm: "*", restartedWithin: 8s }
  - { counter: restartAttemptsFailed, max: 0 }
