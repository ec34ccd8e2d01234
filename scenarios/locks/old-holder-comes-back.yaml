# A former lock holder returns together with a voter that missed the takeover. h5's daemon is killed, and h3 takes over
# `web` with the voters h1, h3 and h4. Then h4 is lost permanently, and h5 and h7 return, knowing only h5's lock. h5
# finds its old guest and tries to renew its lease. If h7 kept protecting that lock, h1 and h3 alone could never confirm
# the newer record.
#
# Expected: h7 learns the newer record from the directory, which ends the deadlock.
name: An old holder comes back beside voters that missed its end
seed: 3349
duration: 100s
cluster: { hosts: 7 }
vms:
  - {
      name: web,
      on: h5,
      memory: 96MiB,
      disks: [1MiB],
      policy: { failuresToTolerate: 2 },
      storageHosts: [h5, h3, h7, h4, h1],
    }
steps:
  - { at: 7s, crash: h7 }
  - { at: 17s, stopDaemon: h5 }
  - { at: 30s, stopDaemon: h4 }
  - { at: 60s, crash: h4 }
  - { at: 60s, boot: h7 }
  - { at: 60s, startDaemon: h5 }
expect:
  - { at: 25s, vm: web, state: writing, on: [h3] }
  - { at: 55s, vm: web, state: paused }
  - { at: 80s, vm: web, state: writing, on: [h3] }
