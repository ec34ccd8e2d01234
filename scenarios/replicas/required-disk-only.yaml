# A VM starts without an optional disk. `db` requires only one of its two disks. Its host is lost, and so are all hosts
# with the other disk.
#
# Expected: `db` restarts without disk1, while a similar VM that requires both disks waits. When disk1 is back, it is
# hot-plugged into `db`.
name: A VM starts without a disk that it does not require
duration: 80s
cluster: { hosts: 6 }
vms:
  - name: db
    on: h4
    disks: [1GiB, 1GiB]
    objectHosts: { namespace: [h1, h2, h3], disk0: [h1, h2, h3], disk1: [h4, h5, h6] }
    required: [namespace, disk0]
  - name: all
    on: h4
    disks: [1GiB, 1GiB]
    objectHosts: { namespace: [h1, h2, h3], disk0: [h1, h2, h3], disk1: [h4, h5, h6] }
steps:
  - { at: 10s, crash: h4 }
  - { at: 10s, crash: h5 }
  - { at: 40s, boot: h5 }
expect:
  - { at: 20s, vm: db, state: writing, on: [h1, h2, h3, h6] }
  - { at: 39s, vm: all, state: waiting, for: storage }
  - { at: 60s, vm: all, state: writing, on: [h1, h2, h3, h5, h6] }
  - { at: 60s, protected: db }
  - { counter: restartAttemptsFailed, max: 0 }
