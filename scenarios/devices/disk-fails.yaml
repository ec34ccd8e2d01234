# A storage device fails under running VMs; its host stays up.
#
# Expected: the replicas on h2 drop out of sync, and the guests continue on the others, including `local`, which runs on
# h2. After 30 s the drive counts as dead, and its replicas and votes move to h1. No VM is restarted or paused.
name: A disk fails under running VMs
duration: 60s
cluster: { hosts: 4 }
vms:
  - { name: local, on: h2, storageHosts: [h2, h3, h4] }
  - { name: remote, on: h3, storageHosts: [h2, h3, h4] }
steps:
  - { at: 10s, failDisk: h2 }
expect:
  - { at: 50s, vm: local, state: writing, on: [h2] }
  - { at: 50s, vm: remote, state: writing, on: [h3] }
  - { at: 50s, protected: "*" }
  - { from: 0s, to: 60s, vm: "*", never: paused }
  - { counter: restartAttempts, max: 0 }
  - { counter: elections, max: 0 }
