# A replica whose stripes end up on two hosts is consolidated. h3, with both stripes of a replica, is presumed lost. One
# stripe is rebuilt elsewhere, then h3 returns with the other. Now the loss of either host breaks that replica, and
# three voters cannot include all hosts with data.
#
# Expected: a new replica is built on one host, and the split one is removed only when the new one is in sync.
name: A replica whose stripes end up on two hosts is consolidated
duration: 90s
cluster: { hosts: 5, options: { repairDelay: 20s } }
vms:
  - { name: web, on: h1, disks: [8MiB], storageHosts: [h2, h3, h4], policy: { stripes: 2 } }
steps:
  - { at: 10s, crash: h3 }
  - { at: 32s, boot: h3 }
  - { at: 60s, crash: h2 } # the new replica has all data by now
expect:
  - { at: 30s, vm: web, state: writing, on: [h1] }
  - { at: 85s, vm: web, state: writing, on: [h1] }
  - { from: 0s, to: 90s, vm: web, never: paused }
  - { counter: restartAttempts, max: 0 }
