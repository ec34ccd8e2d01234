# One host loses Ceph while the others can use it, so its VM is restarted on one of those. The old guest's last write
# stays in the host's socket, and reaches Ceph when the link returns, after the new guest has started. It is refused.
name: A host that cannot reach Ceph loses its VM
duration: 44s
cluster: { hosts: 3, backend: ceph }
vms:
  - { name: web, on: h2 }
  - { name: builtin, on: h2, storage: object }
steps:
  - { at: 1s, cutFromCeph: h2 }
  - { at: 41s, reconnectToCeph: h2 }
expect:
  - { at: 40s, vm: web, state: writing, on: [h1, h3] }
  - { at: 44s, vm: builtin, state: writing, on: [h2] }
  - { counter: restartAttempts, min: 1, max: 1 }
