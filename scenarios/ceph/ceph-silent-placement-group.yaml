# One placement group falls silent for all hosts. They ping the pool in turns, so one of them notices it long before the
# others. It asks them to ping every group, they find the same, and each guest stays where it is. The guests are
# idle, so no I/O of theirs shows that they are well.
name: A silent placement group moves no VM
duration: 70s
cluster: { hosts: 3, backend: ceph, workload: { interval: 10m } }
vms:
  - { name: one, on: h1 }
  - { name: two, on: h2 }
  - { name: three, on: h3 }
steps:
  - { at: 1s, silenceGroup: 1 }
  - { at: 65s, reviveGroup: 1 }
expect:
  - { at: 70s, vm: one, state: running, on: [h1] }
  - { at: 70s, vm: two, state: running, on: [h2] }
  - { at: 70s, vm: three, state: running, on: [h3] }
  - { counter: restartAttempts, max: 0 }
