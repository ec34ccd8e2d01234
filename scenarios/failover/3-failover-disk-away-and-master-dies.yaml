# The wait list survives a change of master. `db` waits for a disk, and `app` for `db`, when the master dies. The
# namespace object of `db` stays reachable.
#
# Expected: the new master finds both VMs protected and puts them on its wait list with the same reasons. When the disk
# is back, `db` starts, and then `app`.
name: A disk is away, and then the master dies
duration: 120s
cluster: { hosts: 6 }
vms:
  - name: db
    on: h4
    disks: [1GiB, 1GiB]
    objectHosts: { namespace: [h2, h3, h6], disk0: [h2, h3, h6], disk1: [h4, h5, h6] }
  - { name: app, on: h4, storageHosts: [h2, h3, h6], after: [db] }
steps:
  - { at: 10s, crash: h4 }
  - { at: 10s, crash: h5 }
  - { at: 30s, crash: h1 }
  - { at: 80s, boot: h5 }
expect:
  - { at: 29s, vm: db, state: waiting, for: storage }
  - { at: 29s, vm: app, state: waiting, for: dependency }
  - { at: 60s, vm: db, state: waiting, for: storage }
  - { at: 60s, vm: app, state: waiting, for: dependency }
  - { at: 110s, vm: "*", state: writing }
  - { counter: restartAttemptsFailed, max: 0 }
