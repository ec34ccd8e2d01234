# One placement group falls silent for all hosts. Only h2 has guests, whose silence makes it ping every group. The
# others ping the pool in turns, and would notice much later. h2 asks them to ping every group, they find the same, and each
# guest stays where it is. The guests are idle, so no I/O of theirs shows that they are well.
name: A silent placement group moves no VM
duration: 70s
cluster: { hosts: 3, backend: ceph, workload: { interval: 10m } }
vms:
  - { name: one, on: h2 }
  - { name: two, on: h2 }
  - { name: three, on: h2 }
steps:
  - { at: 1s, silenceGroup: 1 }
  - { at: 65s, reviveGroup: 1 }
expect:
  - { at: 70s, vm: one, state: running, on: [h2] }
  - { at: 70s, vm: two, state: running, on: [h2] }
  - { at: 70s, vm: three, state: running, on: [h2] }
  - { counter: restartAttempts, max: 0 }
