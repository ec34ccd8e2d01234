# A VM's namespace object is accessible but a disk is not (patent, section 3, last paragraph). If storage reported only
# on namespace objects, the master would try and fail repeatedly; `holdfast sim compare` shows that.
#
# Expected: the wait list names the disk, and `db` is started once, when the disk is back.
name: The namespace object is accessible, a disk is not
duration: 80s
cluster: { hosts: 6 }
vms:
  - name: db
    on: h4
    disks: [1GiB, 1GiB]
    objectHosts: { namespace: [h1, h2, h3], disk0: [h1, h2, h3], disk1: [h4, h5, h6] }
steps:
  - { at: 10s, crash: h4 }
  - { at: 10s, crash: h5 }
  - { at: 40s, boot: h5 }
expect:
  - { at: 39s, vm: db, state: waiting, for: storage }
  - { from: 10s, to: 40s, vm: db, never: running }
  - { at: 60s, vm: db, state: writing, on: [h1, h2, h3, h5, h6] }
  - { at: 60s, protected: db }
  - { counter: restartAttempts, min: 1, max: 1 }
  - { counter: restartAttemptsFailed, max: 0 }
