# A VM keeps its snapshots through a migration and a failover. Its host dies while it merges the older one, and the next
# host completes that. After the revert, the guest must read exactly what it had written before the newer one.
name: Snapshots survive a migration, and a failover during a merge
duration: 14s
cluster: { hosts: 3 }
vms:
  - { name: db, on: h1 }
steps:
  - { at: 0.5s, createSnapshot: db, snapshot: old }
  - { at: 2s, createSnapshot: db, snapshot: new }
  - { at: 2.5s, migrate: db, to: h2 }
  - { at: 4s, removeSnapshot: db, snapshot: old }
  - { at: 4.2s, crash: h2 }
  - { at: 12s, revertSnapshot: db, snapshot: new }
expect:
  - { at: 3.9s, vm: db, state: writing, on: [h2] }
  - { at: 14s, vm: db, state: writing, on: [h1, h3] }
