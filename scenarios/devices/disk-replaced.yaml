# A failed storage device is replaced by an empty one. The daemon is restarted for that, while its guests keep running
# under their guards.
#
# Expected: h2 regains its leases from the voters (`far` has none on h2), so its guests do not pause. Its empty
# registers do not count as votes.
name: A failed disk is replaced by an empty one
duration: 90s
cluster: { hosts: 4 }
vms:
  - { name: local, on: h2, storageHosts: [h2, h3, h4] }
  - { name: far, on: h2, storageHosts: [h1, h3, h4] }
steps:
  - { at: 10s, failDisk: h2 }
  - { at: 30s, repairDisk: h2 }
expect:
  - { at: 29s, vm: "*", state: writing, on: [h2] }
  - { at: 60s, vm: "*", state: writing, on: [h2] }
  - { from: 0s, to: 90s, vm: "*", never: paused }
  - { at: 80s, protected: "*" }
  - { counter: restartAttempts, max: 0 }
  - { counter: elections, max: 0 }
