# A VM waits for host capacity (patent, section 3, second flow chart). No surviving host has enough capacity for `big`.
#
# Expected: `big` waits while the lower-priority `small` is restarted, and starts when its host is back.
name: Capacity for a VM comes back with its host
duration: 80s
cluster:
  hosts:
    - { name: h1, memory: 4096MiB }
    - { name: h2, memory: 4096MiB }
    - { name: h3, memory: 4096MiB }
vms:
  - { name: there, count: 2, on: h1, memory: 1024MiB }
  - { name: here, count: 2, on: h3, memory: 1024MiB }
  - { name: big, on: h2, memory: 2560MiB, priority: high }
  - { name: small, on: h2, memory: 512MiB }
steps:
  - { at: 10s, crash: h2 }
  - { at: 40s, boot: h2 }
expect:
  - { at: 39s, vm: big, state: waiting, for: capacity }
  - { at: 39s, vm: small, state: writing, on: [h1, h3] }
  - { at: 60s, vm: big, state: writing, on: [h2] }
  - { at: 60s, protected: "*" }
  - { vm: small, restartedWithin: 8s }
  - { counter: restartAttempts, min: 2, max: 2 }
  - { counter: restartAttemptsFailed, max: 0 }
