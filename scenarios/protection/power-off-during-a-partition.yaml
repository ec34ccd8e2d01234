# A user powers off a VM during a partition. The record of `web` can be changed on its own side and is invisible to the
# other.
#
# Expected: the change that releases the lock also ends the protection. No master restarts `web`, on either side or
# after the partition heals. `idle` is powered off from the side that does not run it, while only the HA network is
# split.
name: A user powers a VM off during a partition
duration: 90s
cluster: { hosts: 5 }
vms:
  - { name: web, on: h2, storageHosts: [h1, h2, h3] }
  - { name: idle, on: h3, storageHosts: [h3, h4, h5] }
steps:
  - { at: 10s, partition: both, groups: [[h1, h2, h3], [h4, h5]] }
  - { at: 25s, powerOff: web, via: h1 }
  - { at: 40s, heal: all }
  - { at: 50s, partition: ha, groups: [[h1, h2, h3], [h4, h5]] }
  - { at: 65s, powerOff: idle, via: h4 }
  - { at: 80s, heal: all }
expect:
  - { at: 24s, vm: web, state: writing, on: [h2] }
  - { at: 24s, vm: idle, state: writing, on: [h4, h5] }
  - { from: 30s, to: 90s, vm: web, never: running }
  - { at: 89s, vm: web, state: "off" }
  - { at: 64s, vm: idle, state: writing, on: [h4, h5] }
  - { from: 70s, to: 90s, vm: idle, never: running }
  - { at: 89s, vm: idle, state: "off" }
  - { vm: idle, restartedWithin: 8s }
  - { counter: restartAttempts, min: 1, max: 1 }
  - { counter: restartAttemptsFailed, max: 0 }
