# Asking hosts what they can reach, against having them publish it periodically (patent, section 4.2, issue B, solution
# 2). When h5 is back, the disk of `db` becomes accessible to all hosts at once. The master's own host has no capacity
# for `db`.
#
# Expected: Holdfast asks at that moment and starts `db`. With publishing, the last reports are stale, so `db` waits for
# the next ones.
name: The disk of a VM comes back, and the master's host has no room
duration: 70s
cluster:
  hosts:
    - { name: h1, memory: 1024MiB }
    - { name: h2 }
    - { name: h3 }
    - { name: h4 }
    - { name: h5 }
    - { name: h6 }
vms:
  - {
      name: db,
      on: h4,
      memory: 2048MiB,
      objectHosts: { namespace: [h1, h2, h3], disk0: [h4, h5, h6] },
    }
steps:
  - { at: 10s, crash: h4 }
  - { at: 10s, crash: h5 }
  - { at: 40s, boot: h5 }
expect:
  - { at: 39s, vm: db, state: waiting, for: storage }
  - { at: 50s, vm: db, state: writing, on: [h2, h3, h5, h6] }
  - { at: 60s, protected: db }
  - { vm: db, restartedWithin: 31s }
  - { counter: restartAttemptsFailed, max: 0 }
