# Data that a guest has read after a failover is durable. The guests' host dies. Their unflushed writes are in the
# memory of the storage hosts, and the restarted guests read them. Then those hosts lose power too.
#
# Expected: the third boot reads what the second one read, with one replica and with two.
name: What a guest has read after a take-over stays
duration: 60s
seed: 2
cluster: { hosts: 5 }
vms:
  - {
      name: single,
      count: 30,
      on: h1,
      disks: [1MiB],
      storageHosts: [h2],
      policy: { failuresToTolerate: 0 },
    }
  - { name: pair, count: 30, on: h1, disks: [1MiB], storageHosts: [h2, h3, h4] }
steps:
  - { at: 10.0s, crash: h1 }
  - { at: 14.3s, crash: h2 }
  - { at: 14.3s, crash: h3 }
  - { at: 15.0s, boot: h2 }
  - { at: 15.0s, boot: h3 }
expect:
  - { at: 60s, vm: "*", state: writing }
