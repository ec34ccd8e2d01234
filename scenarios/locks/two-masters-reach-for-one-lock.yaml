# Two masters race for the same lock through the two remaining voters. One host has taken the lock, but that is not yet
# confirmed when the other asks the voters, or when its change finds the new record.
#
# Expected: the slower host backs off. Otherwise each voter would keep a different record, and the VM would wait until
# both hosts have given up.
name: Two masters reach for one lock
duration: 30s
cluster: { hosts: 3 }
vms: [{ name: web, count: 8, on: h3, storageHosts: [h1, h2, h3] }]
steps:
  - { at: 2s, partition: ha, groups: [[h1], [h2, h3]] }
  - { at: 14s, crash: h3 }
expect:
  - { at: 9s, masters: [[h1], [h2, h3]] }
  - { at: 25s, vm: "web-*", state: writing, on: [h1, h2] }
  - { vm: "web-*", restartedWithin: 6s }
