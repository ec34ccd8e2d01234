# The whole storage network is down for 30 s, so each host reaches only its own disk.
#
# Expected: all guests pause when their leases expire, and resume in place when the network is back. None is restarted,
# because no host could take over a lock meanwhile.
name: The whole storage network is down for 30 s
duration: 80s
cluster: { hosts: 4 }
vms:
  - { name: a, on: h1 }
  - { name: b, on: h2 }
  - { name: c, on: h3 }
  - { name: d, on: h4 }
steps:
  - { at: 10s, partition: storage, groups: [[h1], [h2], [h3], [h4]] }
  - { at: 40s, heal: all }
expect:
  - { at: 39s, vm: a, state: paused, on: [h1] }
  - { at: 39s, vm: b, state: paused, on: [h2] }
  - { at: 39s, vm: c, state: paused, on: [h3] }
  - { at: 39s, vm: d, state: paused, on: [h4] }
  - { from: 0s, to: 80s, vm: "*", never: waiting }
  - { from: 0s, to: 80s, vm: "*", never: "off" }
  - { at: 50s, vm: a, state: writing, on: [h1] }
  - { at: 50s, vm: b, state: writing, on: [h2] }
  - { at: 50s, vm: c, state: writing, on: [h3] }
  - { at: 50s, vm: d, state: writing, on: [h4] }
  - { at: 50s, protected: "*" }
  - { counter: pauses, min: 4, max: 4 }
  - { counter: resumes, min: 4, max: 4 }
  - { counter: restartAttempts, max: 0 }
  - { counter: elections, max: 0 }
