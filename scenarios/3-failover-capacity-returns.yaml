# A VM waits for host capacity (patent, section 3, second flow chart). No surviving host has enough capacity for `big`.
#
# Expected: `big` waits while the lower-priority `small` is restarted, and starts when its host is back.
name: Capacity for a VM comes back with its host
duration: 80s
cluster:
  hosts:
    - { name: h1, memoryMiB: 4096 }
    - { name: h2, memoryMiB: 4096 }
    - { name: h3, memoryMiB: 4096 }
vms:
  - { name: there, count: 2, on: h1, memoryMiB: 1024 }
  - { name: here, count: 2, on: h3, memoryMiB: 1024 }
  - { name: big, on: h2, memoryMiB: 2560, priority: high }
  - { name: small, on: h2, memoryMiB: 512 }
steps:
  - { at: 10s, crash: h2 }
  - { at: 40s, boot: h2 }
expect:
  - { at: 39s, vm: big, state: waiting, for: capacity }
  - { at: 39s, vm: small, state: running, on: [h1, h3] }
  - { at: 60s, vm: big, state: running, on: [h2] }
  - { at: 60s, protected: "*" }
  - { vm: small, restartedWithin: 8s }
  - { counter: restartAttempts, min: 2, max: 2 }
  - { counter: restartAttemptsFailed, max: 0 }
