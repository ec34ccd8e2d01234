# A whole host freezes, and its VMs restart elsewhere. When it wakes, its guests execute before their guards can pause
# them. Their Ceph clients are on the blocklist, so their writes change nothing.
name: A frozen host wakes up after its VMs on Ceph have restarted
duration: 20s
cluster: { hosts: 3, backend: ceph }
vms:
  - { name: web, on: h2 }
  - { name: mixed, on: h2, disks: [1GiB, { size: 1GiB, storage: builtin }] }
steps:
  - { at: 2s, freezeHost: h2, for: 12s }
expect:
  - { vm: "*", restartedWithin: 8s }
  - { at: 20s, vm: "*", state: writing, on: [h1, h3] }
  - { counter: restartAttempts, min: 2, max: 2 }
