# VMs on shared storage and on objects fail over independently (patent, section 3, first flow chart). `plain` is on
# storage that every host sees, and needs no fence; the objects of `web` are unreachable for a while.
#
# Expected: `plain` goes straight to the restart list and `web` to the wait list. Neither delays the other.
name: A VM on shared storage beside a VM on objects
duration: 80s
cluster: { hosts: 4 }
vms:
  - { name: plain, on: h4, storage: shared, unfenced: true }
  - { name: web, on: h4, storageHosts: [h3, h4, h1] }
steps:
  - { at: 10s, crash: h3 }
  - { at: 10s, crash: h4 }
  - { at: 40s, boot: h3 }
expect:
  - { at: 39s, vm: plain, state: writing, on: [h1, h2] }
  - { at: 39s, vm: web, state: waiting, for: storage }
  - { at: 60s, vm: web, state: writing, on: [h1, h2, h3] }
  - { vm: plain, restartedWithin: 8s }
  - { counter: restartAttemptsFailed, max: 0 }
