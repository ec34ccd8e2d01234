# Two masters send the two voters that are left for the same lock, in the same moment. One has taken it, and it
# is not confirmed yet when the other asks the voters, or when its change finds the new record.
#
# To be seen: the slower one gives way. If it reached for that lock, each voter would keep another record, and the VM
# would wait until both hosts have given up.
name: Two masters reach for one lock
duration: 30s
cluster: { hosts: 3 }
vms: [{ name: web, count: 8, on: h3, components: [h1, h2, h3] }]
steps:
  - { at: 2s, partition: ha, groups: [[h1], [h2, h3]] }
  - { at: 14s, crash: h3 }
expect:
  - { at: 9s, masters: [[h1], [h2, h3]] }
  - { at: 25s, vm: "web-*", state: running, on: [h1, h2] }
  - { vm: "web-*", restartedWithin: 6s }
