# Two masters race for the same locks while the two remaining voters have slow devices. A lock that one host has taken
# stays unconfirmed, and so looks free, for several commits.
#
# Expected: the slower host waits for as long as those commits take, and then backs off. With a fixed pause each voter
# would keep a different record, and the VM would wait until both hosts have given up.
name: Two masters reach for one lock on slow devices
duration: 40s
cluster: { hosts: 3 }
vms: [{ name: web, count: 8, on: h3, storageHosts: [h1, h2, h3] }]
steps:
  - { at: 1s, slowDisk: h1, by: 150ms }
  - { at: 1s, slowDisk: h2, by: 150ms }
  - { at: 2s, partition: ha, groups: [[h1], [h2, h3]] }
  - { at: 14s, crash: h3 }
expect:
  - { at: 9s, masters: [[h1], [h2, h3]] }
  - { at: 35s, vm: "web-*", state: writing, on: [h1, h2] }
  - { vm: "web-*", restartedWithin: 12s }
