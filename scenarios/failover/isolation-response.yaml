# The two isolation responses. The storage network goes down for all hosts and returns, so both VMs lose their leases.
#
# Expected: `patient` is paused and resumes in place. `hasty` has the isolation response `kill`, so it is killed, and
# restarted when its objects are reachable.
name: What becomes of guests whose leases lapse
duration: 70s
cluster: { hosts: 3 }
vms:
  - { name: patient, on: h2, storageHosts: [h1, h2, h3] }
  - { name: hasty, on: h2, storageHosts: [h1, h2, h3], isolationResponse: kill }
steps:
  - { at: 10s, partition: storage, groups: [[h1], [h2], [h3]] }
  - { at: 30s, heal: all }
expect:
  - { at: 20s, vm: patient, state: paused, on: [h2] }
  - { at: 29s, vm: hasty, state: waiting, for: storage }
  - { at: 50s, vm: patient, state: writing, on: [h2] }
  - { at: 50s, vm: hasty, state: writing }
  - { at: 50s, protected: "*" }
  - { counter: restartAttempts, min: 1, max: 1 }
  - { counter: restartAttemptsFailed, max: 0 }
