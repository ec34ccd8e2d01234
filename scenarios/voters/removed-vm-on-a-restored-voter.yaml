# A VM is removed and its tombstone is dropped. After the other voters have restarted, the third one comes back from an
# image in which the VM runs. Before the rollback is detected, it passes the record to h4, whose store is new.
name: A removed VM stays removed when a voter is restored from an image after the tombstone was dropped
duration: 80s
cluster: { hosts: 4, options: { tombstoneAge: 12s, tombstoneInterval: 2s, generationInterval: 2s } }
vms: [{ name: web, on: h1, storage: shared }]
steps:
  - { at: 3s, imageDisk: h3 }
  - { at: 4s, powerOff: web }
  - { at: 6s, removeVm: web }
  - { at: 25s, restartDaemon: h1 }
  - { at: 30s, restartDaemon: h2 }
  - { at: 35s, crash: h3 }
  - { at: 36s, restoreDisk: h3 }
  - { at: 37s, crash: h4 }
  - { at: 38s, failDisk: h4 }
  - { at: 39s, repairDisk: h4 }
  - { at: 40s, partition: both, groups: [[h1, h2], [h3, h4]] }
  - { at: 41s, boot: h4 }
  - { at: 41s, boot: h3 }
  - { at: 55s, heal: all }
expect:
  - { counter: restartAttempts, max: 0 }
