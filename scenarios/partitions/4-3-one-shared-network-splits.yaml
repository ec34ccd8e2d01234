# HA and storage share one network, which splits into two hosts and four (patent, section 4.3).
#
# Expected: `web` has most of its voters on the larger side, and is restarted there. `left` has its majority on the
# smaller side, and keeps running there. After the partition heals, the paused instance of `web` is killed and its
# replica on h2 is resynced.
name: The one network splits two to four
duration: 90s
cluster: { hosts: 6, networks: shared }
vms:
  - { name: web, on: h2, storageHosts: [h2, h3, h4] }
  - { name: left, on: h1, storageHosts: [h1, h2, h5] }
steps:
  - { at: 10s, partition: both, groups: [[h1, h2], [h3, h4, h5, h6]] }
  - { at: 50s, heal: all }
expect:
  - { at: 30s, masters: [[h1, h2], [h3, h4, h5, h6]] }
  - { at: 30s, vm: web, state: writing, on: [h3, h4, h5, h6] }
  - { at: 30s, vm: left, state: writing, on: [h1] }
  - { at: 30s, protected: "*" }
  - { from: 0s, to: 90s, vm: left, never: paused }
  - { at: 80s, masters: [[h1, h2, h3, h4, h5, h6]] }
  - { at: 80s, vm: web, state: writing, on: [h3, h4, h5, h6] }
  - { at: 80s, vm: left, state: writing, on: [h1] }
  - { vm: web, restartedWithin: 8s }
  - { counter: pauses, max: 1 }
  - { counter: restartAttemptsFailed, max: 0 }
