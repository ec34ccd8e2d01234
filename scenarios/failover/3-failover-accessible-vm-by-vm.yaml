# VMs leave the wait list one by one (patent, section 3, third flow chart). h2 to h5 lose power together and return one
# after another. Each VM has one replica on h5, which stays down, and one on a different host for each VM.
#
# Expected: all VMs go on the wait list with their reason. Each leaves it when its own objects are accessible, and no
# earlier. No start attempt fails.
name: Accessibility returns VM by VM
duration: 90s
cluster: { hosts: 5 }
vms:
  - { name: first, on: h5, storageHosts: [h2, h5, h1] }
  - { name: second, on: h5, storageHosts: [h3, h5, h1] }
  - { name: third, on: h5, storageHosts: [h4, h5, h1] }
steps:
  - { at: 10s, crash: h2 }
  - { at: 10s, crash: h3 }
  - { at: 10s, crash: h4 }
  - { at: 10s, crash: h5 }
  - { at: 20s, boot: h2 }
  - { at: 40s, boot: h3 }
  - { at: 60s, boot: h4 }
expect:
  - { at: 19s, vm: "*", state: waiting, for: storage }
  - { at: 39s, vm: first, state: writing, on: [h1, h2] }
  - { at: 39s, vm: second, state: waiting, for: storage }
  - { at: 59s, vm: second, state: writing, on: [h1, h2, h3] }
  - { at: 59s, vm: third, state: waiting, for: storage }
  - { at: 79s, vm: third, state: writing, on: [h1, h2, h3, h4] }
  - { at: 80s, protected: "*" }
  - { counter: restartAttempts, min: 3, max: 3 }
  - { counter: restartAttemptsFailed, max: 0 }
