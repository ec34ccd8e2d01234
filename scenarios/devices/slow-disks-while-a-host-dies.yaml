# A host dies while the disks of all others take 300 ms longer per operation. A voter then needs 600 ms to make a reply
# durable, or twice that if another reply is in progress.
#
# Expected: every VM starts at the first attempt and is protected again, only later than usual.
name: A host dies while the disks of all others are slow
duration: 60s
cluster: { hosts: 3 }
vms:
  - { name: db, count: 4, on: h1 }
steps:
  - { at: 10s, slowDisk: h2, by: 300ms }
  - { at: 10s, slowDisk: h3, by: 300ms }
  - { at: 20s, crash: h1 }
expect:
  - { at: 50s, vm: "db-*", state: writing, on: [h2, h3] }
  - { vm: "db-*", restartedWithin: 20s }
  - { at: 50s, protected: "db-*" }
  - { counter: restartAttemptsFailed, max: 0 }
