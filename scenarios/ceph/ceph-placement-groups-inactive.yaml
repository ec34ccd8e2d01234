# Two of three OSDs die, so no host can use the pool. The guest that waits for Ceph is left alone. The VM of a host that
# dies then waits without a failed attempt, and starts when an OSD returns. A VM on the built-in store restarts at once.
name: A VM waits while its placement groups are inactive
duration: 26s
cluster: { hosts: 3, backend: ceph }
vms:
  - { name: web, on: h2 }
  - { name: bystander, on: h3 }
  - { name: builtin, on: h2, storage: object }
steps:
  - { at: 1s, stopOsd: [0, 1] }
  - { at: 6s, crash: h2 }
  - { at: 18s, startOsd: 1 }
expect:
  - { at: 17s, vm: web, state: waiting, for: storage }
  - { vm: builtin, restartedWithin: 8s }
  - { at: 26s, vm: "*", state: writing, on: [h1, h3] }
  - { counter: restartAttempts, min: 2, max: 2 }
  - { counter: restartAttemptsFailed, max: 0 }
